package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

// asCommand makes the test binary act as ci.
const asCommand = "RUN_AS_CI"

func TestMain(m *testing.M) {
	if os.Getenv(asCommand) == "" {
		os.Exit(m.Run())
	}
	// The tests of testdata/suite stop this process to simulate a stall.
	if err := os.WriteFile(filepath.Join(os.Getenv("SUITE_STATE"), "pid"), fmt.Append(nil, os.Getpid()), 0o644); err != nil {
		panic(err)
	}
	main()
}

// expectRun runs ci in dir, and checks its exit status and output. A text in want that starts with
// ! must be absent.
func expectRun(t *testing.T, dir string, env, args []string, passes bool, want ...string) {
	t.Helper()
	if testing.Short() {
		t.Skip("runs go test")
	}
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), asCommand+"=1", reportVariable+"=", "CI=", "MAKEFLAGS=", "SUITE_STATE="+t.TempDir(), "SELF="+program)
	cmd.Env = append(cmd.Env, env...)
	out, err := cmd.CombinedOutput()
	if (err == nil) != passes {
		t.Errorf("ci ended with %v; want passed=%t", err, passes)
	}
	for _, text := range want {
		if text, absent := strings.CutPrefix(text, "!"); strings.Contains(string(out), text) == absent {
			t.Errorf("the output contains %q: %t", text, absent)
		}
	}
	if t.Failed() {
		t.Logf("output:\n%s", out)
	}
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// Real runs of go test pass only if every test has passed, or has passed again
// after a measured stall.
func TestBrokenSuiteCannotPass(t *testing.T) {
	skips := filepath.Join(t.TempDir(), "skips")
	writeFile(t, skips, "TestFailsInStallThenSkips there is no server\n")
	f := func(tests, env string, passes bool, want ...string) {
		t.Run(tests+" "+env, func(t *testing.T) {
			t.Parallel()
			expectRun(t, "", strings.Fields(env), []string{"test", "-repeat-after-stall", "-skips", skips, "--",
				"./testdata/suite", "-count=1", "-run", "^Test(" + tests + ")$"}, passes, want...)
		})
	}
	f("Passes", "CI=true", true, "!repeating")
	f("Missing", "", false, "no test ran")
	f("Passes", "SUITE_LEAKS=1", false, "failed outside its tests", "unexpected goroutines")
	f("Skips", "", true, "TestSkips: skipped")
	f("Skips", "CI=true", false, "TestSkips: skipped", "there is no server", "must be listed in .ci/skips")

	f("Passes|FailsOnceInStall", "", true, "repeating", "TestFailsOnceInStall (stall of")
	f("AlwaysFailsInStall", "", false, "repeating", "TestAlwaysFailsInStall: failed")
	f("FailsInStallThenSkips", "CI=true", false, "repeating", "TestFailsInStallThenSkips: failed")
	f("FailsOnceInStall", "SUITE_LEAKS=1", false, "!repeating")
	f("DoublesOnceInStall", "", false, "a slot is doubled", "!repeating")
	f("PanicsOnceInStall|AlwaysFailsInStall", "", false, "panic: boom", "!repeating")
	f("HangsOnceInStall", "GOFLAGS=-timeout=3s", false, "test timed out", "!repeating")
}

// Without the flag a failed test is never repeated.
func TestRepeatsNeedTheFlag(t *testing.T) {
	t.Parallel()
	expectRun(t, "", nil, []string{"test", "--", "./testdata/suite", "-count=1", "-run", "^TestFailsOnceInStall$"}, false, "!repeating")
}

// Only the tests that a run with -short has skipped or shortened remain for the second run.
func TestRemainingTestsRunInFull(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	skips, list := filepath.Join(dir, "skips"), filepath.Join(dir, "remaining")
	writeFile(t, skips, "TestSkips there is no server\n")

	expectRun(t, "", nil, []string{"test", "-skips", skips, "-save-remaining", list, "--",
		"./testdata/suite", "-short", "-run", "^Test(Passes|Skips|IsShortened|HasSlowPart)$"}, true)
	expectRun(t, "", nil, []string{"test", "-v", "-remaining", list}, true,
		"PASS: TestIsShortened", "PASS: TestHasSlowPart/slow_(part|2)", "!quick_part", "!TestPasses", "!TestSkips")
}

func TestBuildErrorFailsTheRun(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	writeFile(t, dir+"/go.mod", "module example.org/m\n")
	writeFile(t, dir+"/good/a_test.go", "package good\nimport \"testing\"\nfunc TestA(*testing.T) {}\n")
	writeFile(t, dir+"/broken/a.go", "package broken\nvar a = missing\n")
	expectRun(t, dir, nil, []string{"test", "--", "./..."}, false, "undefined: missing", "example.org/m/broken: failed outside its tests")
}

// A package fails if its TestMain leaves out the tests, but not if -run selects none of them.
func TestEarlyExitFailsTheRun(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	writeFile(t, dir+"/go.mod", "module example.org/m\n")
	writeFile(t, dir+"/good/a_test.go", "package good\nimport \"testing\"\nfunc TestA(*testing.T) {}\n")
	writeFile(t, dir+"/unselected/a_test.go", "package unselected\nimport \"testing\"\nfunc TestB(*testing.T) {}\n")
	writeFile(t, dir+"/early/a_test.go", `package early
import ("os"; "testing")
func TestMain(*testing.M) { os.Exit(0) }
func TestA(t *testing.T) { t.Fail() }`)
	for range 2 { // the second run uses cached results
		expectRun(t, dir, nil, []string{"test", "--", "./...", "-run", "TestA"}, false, "m/early: exited before", "!m/unselected: exited")
	}
}

// make check fails for a change that breaks an importer, ignores other packages,
// and names the importers for which the time was too short.
func TestCheckCoversImporters(t *testing.T) {
	if testing.Short() {
		t.Skip("runs git and go test")
	}
	testenv.RequireIntegration(t, "Git")
	t.Parallel()
	dir := t.TempDir()
	writeFile(t, dir+"/go.mod", "module github.com/divvy-collector/divvy\ngo 1.27\n")
	writeFile(t, dir+"/low/a.go", "package low\nconst N = 1\n")
	writeFile(t, dir+"/high/a_test.go", `package high
import ("testing"; "github.com/divvy-collector/divvy/low")
func TestN(t *testing.T) { if low.N != 1 { t.Fail() } }`)
	writeFile(t, dir+"/other/a_test.go", "package other\nimport \"testing\"\nfunc TestOther(t *testing.T) { t.Fail() }\n")
	writeFile(t, dir+"/go", "#!/bin/sh\n[ \"$1\" = tool ] || exec go \"$@\"\n") // the module has no staticcheck
	setUp := exec.Command("sh", "-c", "chmod +x go && git init -q && git add . && git -c user.name=test -c user.email=test@example.org commit -qm first")
	setUp.Dir = dir
	// A commit hook sets variables that would point Git at the real repository.
	env := []string{"GO=./go", "GIT_DIR=.git", "GIT_WORK_TREE=.", "GIT_INDEX_FILE=.git/index"}
	setUp.Env = append(os.Environ(), env...)
	if out, err := setUp.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	writeFile(t, dir+"/low/a.go", "package low\nconst N = 3 - 2\n")
	expectRun(t, dir, env, []string{"check"}, true, "divvy/high", "!other", "!NOT CHECKED")
	writeFile(t, dir+"/low/a.go", "package low\nconst N = 2\n")
	expectRun(t, dir, env, []string{"check"}, false, "high TestN: failed")
	expectRun(t, dir, env, []string{"check", "-limit=0s"}, true, "NOT CHECKED within the time limit: high\n")
	writeFile(t, dir+"/low/a.go", "package low\nconst N = 1\nfunc F() { x := 1; x = x }\n")
	expectRun(t, dir, env, []string{"check"}, false, "self-assignment")
	writeFile(t, dir+"/low/a.go", "package low\nconst N = 1\n")
	writeFile(t, dir+"/nested/go.mod", "module example.org/nested\n")
	expectRun(t, dir, env, []string{"check"}, true, "NOT CHECKED, because they are separate modules: nested\n")
	if err := os.RemoveAll(dir + "/low"); err != nil {
		t.Fatal(err)
	}
	expectRun(t, dir, env, []string{"check"}, false, "high: failed outside its tests")
}

// A failed step fails the run, the later steps still run, and the summary lists
// the repeated tests.
func TestStepsAreSummarised(t *testing.T) {
	testenv.RequireIntegration(t, "Make")
	t.Parallel()
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	writeFile(t, dir+"/Makefile", fmt.Sprintf(`broken:
	false
flaky:
	cd '%s' && "$$SELF" test -repeat-after-stall -- ./testdata/suite -count=1 -run '^Test(Passes|FailsOnceInStall)$$'
`, here))
	expectRun(t, dir, nil, []string{"steps", "broken", "flaky"}, false, "FAILED  broken", "ok      flaky",
		"Repeated after a stall of the machine:\n  testkit/ci/cmd/ci/testdata/suite TestFailsOnceInStall", "\n2 passed, 1 failed, 0 skipped\n")
	expectRun(t, dir, nil, []string{"steps", "flaky"}, true, "\n2 passed, 0 failed, 0 skipped\n")
}

// Each target waits for the other to start.
func TestJoinedStepsRunSideBySide(t *testing.T) {
	testenv.RequireIntegration(t, "Make")
	t.Parallel()
	dir := t.TempDir()
	writeFile(t, dir+"/Makefile", `a:
	@echo a > "$$SUITE_STATE/a"; for i in $$(seq 3000); do test -e "$$SUITE_STATE/b" && exit; sleep 0.01; done; false
b:
	@echo b > "$$SUITE_STATE/b"; for i in $$(seq 3000); do test -e "$$SUITE_STATE/a" && exit; sleep 0.01; done; false
quick:
	@true
broken:
	@echo the cause; false
`)

	expectRun(t, dir, nil, []string{"steps", "a+b"}, true, "ok      a+b")
	expectRun(t, dir, nil, []string{"steps", "quick+broken"}, false, "== make broken\nthe cause", "FAILED  quick+broken")
	expectRun(t, dir, nil, []string{"steps", "quick+broken+quick"}, false, "make broken: exit status 2\n\n== make quick")
	expectRun(t, dir, nil, []string{"steps", "broken,quick"}, false, "== make quick", "FAILED  broken,quick")
	expectRun(t, dir, nil, []string{"steps", "broken+quick"}, false, "FAILED  broken+quick", "Problems:\n  make broken: exit")
}
