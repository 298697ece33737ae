package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/cmd/divvy/configfile"
	"github.com/divvy-collector/divvy/cmd/divvy/node"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/try/sandbox"
)

// A testRunner runs test files and counts the results.
type testRunner struct {
	con    console
	cfg    node.Config
	update bool
	json   bool
	junit  string // path of the report; empty: none; "-": standard output

	results testRun
}

// newTestCommand returns divvy test.
func newTestCommand(con console) *cobra.Command {
	t := testRunner{con: con, cfg: node.DefaultConfig(con.variant)}
	cmd := &cobra.Command{
		Use:   "test [flags] [PATH...]",
		Short: "Compare the output of components with test files",
		Long: "Run the tests in NAME.test.yaml with the components of NAME.alloy. Nothing is sent or stored.\n" +
			"PATH is a test file, a configuration, or a directory that is searched; the default is the current one.\n" +
			"The exit code is 1 if a test fails or a PATH has none. divvy doc test-changes describes the files:\n\n" +
			"  tests:\n    - component: loki.process.app\n      labels: {job: app}\n" +
			"      input: |\n        level=info msg=hello\n      output: |\n        {job=\"app\", level=\"info\"} hello",
		RunE: func(cmd *cobra.Command, paths []string) error {
			if len(paths) == 0 {
				paths = []string{"."}
			}
			if err := t.checkJUnitPath(); err != nil {
				return err
			}
			return t.runAll(cmd.Context(), paths)
		},
	}

	cmd.Flags().BoolVar(&t.update, "update", false, "write the actual output to the test files")
	cmd.Flags().BoolVar(&t.json, "json", false, "print the results as JSON")
	cmd.Flags().StringVar(&t.junit, "junit", "", "also write the results as JUnit XML to this `file`; - prints only the XML")
	addLanguageFlags(cmd, &t.cfg)
	return cmd
}

func (t *testRunner) runAll(ctx context.Context, paths []string) error {
	if err := t.cfg.Files.Validate(); err != nil {
		return err
	}

	var files []string
	for _, path := range paths {
		found, err := findSuites(path)
		if err != nil {
			return err
		}
		files = append(files, found...)
	}

	for _, file := range files {
		if err := t.runFile(ctx, file); err != nil {
			t.record(testResult{File: file, Status: testFailed, Error: err.Error()})
		}
	}

	if err := errors.Join(t.printSummary(), t.writeJUnit()); err != nil {
		return err
	}
	if t.results.Failed > 0 {
		return configfile.ErrReported
	}
	return nil
}

func (t *testRunner) record(result testResult) {
	t.results.Add(result)
	if !t.json && t.junit != "-" {
		fmt.Fprintln(t.con.out, live.Visible(result.String()))
	}
}

func (t *testRunner) printSummary() error {
	if t.junit == "-" {
		return nil
	}
	if t.json {
		return printJSON(t.con.out, t.results)
	}

	summary := fmt.Sprintf("%d passed, %d failed", t.results.Passed, t.results.Failed)
	if t.update {
		summary += fmt.Sprintf(", %d updated", t.results.Updated)
	}
	_, err := fmt.Fprintln(t.con.out, summary)
	return err
}

// checkJUnitPath returns an error if the report would replace anything but an earlier report,
// or would be read as a test file or configuration.
func (t *testRunner) checkJUnitPath() error {
	if t.junit == "-" {
		if t.json {
			return errors.New("--json and --junit - both write to standard output; give --junit a file")
		}
		return nil
	}

	for _, suffix := range []string{sandbox.SuiteSuffix, ".test.yml", ".alloy"} {
		if strings.HasSuffix(t.junit, suffix) {
			return fmt.Errorf("--junit %s has the name of a test file or configuration; "+
				"name the report first, as in divvy test --junit report.xml PATH", t.junit)
		}
	}

	info, err := os.Stat(t.junit)
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return nil
	}

	content, err := os.ReadFile(t.junit)
	if err != nil {
		return fmt.Errorf("check the file of --junit: %w", err)
	}
	if !isJUnit(content) {
		return fmt.Errorf("--junit would overwrite %s, which is not a JUnit report; "+
			"name the report first, as in divvy test --junit report.xml PATH", t.junit)
	}
	return nil
}

func (t *testRunner) writeJUnit() error {
	if t.junit == "" {
		return nil
	}

	report, err := t.results.EncodeJUnit()
	if err != nil {
		return err
	}

	if t.junit == "-" {
		_, err := t.con.out.Write(report)
		return err
	}
	if err := os.WriteFile(t.junit, report, 0o666); err != nil {
		return fmt.Errorf("write the report of --junit: %w", err)
	}
	return nil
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
	content, err := charset.ReadFile(file)
	if err != nil {
		return err
	}

	suite, err := sandbox.ParseSuite(content)
	if err != nil {
		return err
	}

	config, err := loadOffline(t.con, t.cfg, findConfig(file, suite), nil)
	if errors.Is(err, configfile.ErrReported) {
		return fmt.Errorf("its configuration is invalid: %s", configfile.FormatOneLine(err))
	}
	if err != nil {
		return err
	}

	updatedBefore := t.results.Updated
	for i := range suite.Tests {
		t.record(t.runTest(ctx, file, config, &suite.Tests[i]))
	}
	if t.results.Updated == updatedBefore {
		return nil
	}

	content, err = suite.Encode()
	if err != nil {
		return err
	}
	return atomicfile.Edit(file, content)
}

func (t *testRunner) runTest(ctx context.Context, file string, config offlineConfig, test *sandbox.Test) testResult {
	start := time.Now()
	got, err := config.Run(ctx, test.BuildInput())
	for i, line := range got {
		got[i] = string(config.secrets.Mask([]byte(line)))
	}

	result := testResult{
		File:      file,
		Line:      test.Line(),
		Name:      test.Name,
		Component: test.Component,
		Status:    testFailed,
		Seconds:   time.Since(start).Seconds(),
	}
	if err != nil {
		result.Error = err.Error()
		return result
	}

	result.Diff = test.Compare(got)
	switch {
	case len(result.Diff) == 0:
		result.Status = testPassed
	case t.update:
		result.Status = testUpdated
		test.SetOutput(got)
	}
	return result
}
