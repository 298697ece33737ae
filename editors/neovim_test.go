// Package editors tests divvy lsp in a real editor. The directory vscode has the extension for VS Code.
package editors

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"
)

var (
	nvim   = flag.String("nvim", "", "`path` of Neovim")
	binary = flag.String("binary", "../divvy", "`path` of divvy")
)

// The steps and their checks are in testdata/edit.lua.
func TestNeovimEditsAFileWithTheSettingsOfTheManual(t *testing.T) {
	if *nvim == "" {
		t.Skip("runs in make long, or with -nvim PROGRAM")
	}

	home := t.TempDir()
	divvy := filepath.Join(home, "divvy")
	check(t, os.Symlink(makeAbsolute(t, *binary), divvy))

	settings := filepath.Join(home, "init.lua")
	check(t, os.WriteFile(settings, readLuaBlock(t), 0o644))

	config := filepath.Join(t.TempDir(), "config.alloy")
	check(t, os.WriteFile(config, readFile(t, "testdata/before.alloy"), 0o644))

	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()

	editor := exec.CommandContext(ctx, *nvim, "--headless", "-n", "-u", settings, "-S", "testdata/edit.lua", config)
	editor.Env = []string{"HOME=" + home, "PATH=" + home, "LANG=C.UTF-8"}
	if output, err := editor.CombinedOutput(); err != nil {
		t.Fatalf("run Neovim: %v\n%s", err, output)
	}

	if got, want := string(readFile(t, config)), string(readFile(t, "testdata/after.alloy")); got != want {
		t.Errorf("the saved file is\n%s\nwant\n%s", got, want)
	}
	if output, err := exec.CommandContext(ctx, divvy, "validate", config).CombinedOutput(); err != nil {
		t.Errorf("validate the saved file: %v\n%s", err, output)
	}
}

func readLuaBlock(t *testing.T) []byte {
	t.Helper()
	blocks := regexp.MustCompile("(?s)```lua\n(.*?)```").FindAllSubmatch(readFile(t, "../docs/editors.md"), -1)
	if len(blocks) != 1 {
		t.Fatalf("docs/editors.md has %d Lua blocks; want 1", len(blocks))
	}
	return blocks[0][1]
}

func readFile(t *testing.T, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(name)
	check(t, err)
	return data
}

func makeAbsolute(t *testing.T, name string) string {
	t.Helper()
	path, err := filepath.Abs(name)
	check(t, err)
	return path
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
