package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// go install can fetch the repository as a module: all file names are valid, and the version equals
// the one that make gives to the same commit.
func TestGoInstallFindsTheModule(t *testing.T) {
	git := func(args ...string) string {
		t.Helper()
		out, err := exec.Command("git", append([]string{"-C", ".."}, args...)...).Output()
		if err != nil {
			t.Skipf("needs a clone of the repository: git %s: %v", strings.Join(args, " "), err)
		}
		return strings.TrimSpace(string(out))
	}
	if git("rev-parse", "--is-shallow-repository") == "true" {
		t.Skip("needs a clone with all commits")
	}
	const module = "github.com/divvy-collector/divvy"
	commit, top := git("rev-parse", "HEAD"), git("rev-parse", "--path-format=absolute", "--git-common-dir")
	cmd := exec.Command("go", "mod", "download", "-json", module+"@"+commit)
	cmd.Dir = t.TempDir()
	settings, _ := strconv.Atoi(os.Getenv("GIT_CONFIG_COUNT")) // keep the user's own settings
	cmd.Env = append(os.Environ(), "GOMODCACHE="+filepath.Join(t.TempDir(), "mod"), "GOFLAGS=-modcacherw", "GOPRIVATE="+module,
		fmt.Sprintf("GIT_CONFIG_COUNT=%d", settings+1),
		fmt.Sprintf("GIT_CONFIG_KEY_%d=url.file://%s.insteadOf", settings, top),
		fmt.Sprintf("GIT_CONFIG_VALUE_%d=https://%s", settings, module))
	out, err := cmd.Output()
	var result struct{ Version, Error string }
	if jsonErr := json.Unmarshal(out, &result); err != nil || jsonErr != nil {
		t.Fatalf("%v: %s", err, result.Error)
	}
	made, err := exec.Command("../.ci/version").Output()
	if err != nil {
		t.Fatal(err)
	}
	if want, _, _ := strings.Cut(strings.TrimSpace(string(made)), "+"); result.Version != want {
		t.Errorf("go install has %s, make %s", result.Version, want)
	}
}
