package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/internal/base/atomicfile"
	"github.com/divvy-collector/divvy/internal/try/sandbox"
	"github.com/divvy-collector/divvy/local/text"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// A testRunner runs test files and counts the results.
type testRunner struct {
	con    console
	cfg    Config
	update bool

	passed, failed, updated int
}

// newTestCommand returns divvy test.
func newTestCommand(con console) *cobra.Command {
	t := testRunner{con: con, cfg: DefaultConfig()}
	cmd := &cobra.Command{
		Use:   "test [flags] [PATH...]",
		Short: "Compare the output of components with test files",
		Long: "Run the tests in NAME.test.yaml with the components of NAME.alloy. Nothing is sent or stored.\n" +
			"PATH is a test file, a configuration, or a directory that is searched; the default is the current one.\n" +
			"The exit code is 1 if a test fails. divvy doc test-changes describes the files:\n\n" +
			"  tests:\n    - component: loki.process.app\n      labels: {job: app}\n" +
			"      input: |\n        level=info msg=hello\n      output: |\n        {job=\"app\", level=\"info\"} hello",
		RunE: func(cmd *cobra.Command, paths []string) error {
			if len(paths) == 0 {
				paths = []string{"."}
			}
			return t.runAll(cmd.Context(), paths)
		},
	}

	cmd.Flags().BoolVar(&t.update, "update", false, "write the actual output to the test files")
	addLanguageFlags(cmd, &t.cfg)
	return cmd
}

func (t *testRunner) runAll(ctx context.Context, paths []string) error {
	for _, path := range paths {
		files, err := findSuites(path)
		if err != nil {
			return err
		}
		for _, file := range files {
			if err := t.runFile(ctx, file); err != nil {
				t.failed++
				t.print("FAIL %s: %v", file, err)
			}
		}
	}

	summary := fmt.Sprintf("%d passed, %d failed", t.passed, t.failed)
	if t.update {
		summary += fmt.Sprintf(", %d updated", t.updated)
	}

	t.print("%s", summary)
	if t.failed > 0 {
		return errReported
	}
	return nil
}

func (t *testRunner) print(format string, args ...any) {
	fmt.Fprintln(t.con.out, live.Visible(fmt.Sprintf(format, args...)))
}

// findSuites returns the test files that a path stands for. It skips hidden directories.
func findSuites(root string) (files []string, err error) {
	info, err := os.Stat(root)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		if name, ok := strings.CutSuffix(root, ".alloy"); ok {
			root = name + sandbox.SuiteSuffix
		}
		return []string{root}, nil
	}

	err = fs.WalkDir(os.DirFS(root), ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || path == ".":
		case entry.IsDir() && entry.Name()[0] == '.':
			return fs.SkipDir
		case strings.HasSuffix(path, sandbox.SuiteSuffix), strings.HasSuffix(path, ".test.yml"):
			files = append(files, filepath.Join(root, path))
		}
		return err
	})

	if err == nil && len(files) == 0 {
		err = fmt.Errorf("%s has no file *%s; see divvy test --help", root, sandbox.SuiteSuffix)
	}
	return files, err
}

// findConfig returns the configuration of a test file: the one that it names, the one with its own
// name, or its directory.
func findConfig(file string, suite *sandbox.Suite) string {
	beside := strings.TrimSuffix(strings.TrimSuffix(file, filepath.Ext(file)), ".test") + ".alloy"
	if _, err := os.Stat(beside); err == nil && suite.Config == "" {
		return beside
	}

	if filepath.IsAbs(suite.Config) {
		return suite.Config
	}
	return filepath.Join(filepath.Dir(file), suite.Config)
}

func (t *testRunner) runFile(ctx context.Context, file string) error {
	content, err := text.ReadFile(file)
	if err != nil {
		return err
	}

	suite, err := sandbox.ParseSuite(content)
	if err != nil {
		return err
	}

	config, err := loadOffline(t.con, t.cfg, findConfig(file, suite), nil)
	if errors.Is(err, errReported) {
		return errors.New("its configuration is invalid")
	}
	if err != nil {
		return err
	}

	updatedBefore := t.updated
	for i := range suite.Tests {
		t.runTest(ctx, file, config, &suite.Tests[i])
	}
	if t.updated == updatedBefore {
		return nil
	}

	content, err = suite.Encode()
	if err != nil {
		return err
	}
	return atomicfile.Edit(file, content)
}

func (t *testRunner) runTest(ctx context.Context, file string, config offlineConfig, test *sandbox.Test) {
	location := fmt.Sprintf("%s:%d: %s", file, test.Line(), test.Name)
	got, err := config.Run(ctx, test.BuildInput())
	for i, line := range got {
		got[i] = string(config.secrets.Mask([]byte(line)))
	}

	switch diff := test.Compare(got); {
	case err != nil:
		t.failed++
		t.print("FAIL %s\n    %v", location, err)
	case len(diff) == 0:
		t.passed++
		t.print("ok   %s", location)
	case t.update:
		t.updated++
		test.SetOutput(got)
		t.print("new  %s", location)
	default:
		t.failed++
		t.print("FAIL %s (- expected, + actual)\n    %s", location, strings.Join(diff, "\n    "))
	}
}
