package e2e

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/testkit/receivers"
	"github.com/divvy-collector/divvy/testkit/receivers/loki"
	"github.com/divvy-collector/divvy/testkit/testbed"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// A manualPage is a page whose commands are tested.
type manualPage struct {
	path    string            // relative to the repository
	files   map[string]string // directories to copy: the destination in the working directory, and the source
	results []pageResult
}

// A pageResult is an effect that the commands of a page have by their end.
type pageResult struct {
	description string
	config      string // a divvy run of this file in the foreground continues until the result holds
	holds       func(*pageRun) bool
}

// A pageRun is the environment of a page: a terminal, and receivers at the URLs of the manual.
type pageRun struct {
	*terminal
	metrics *receivers.Receiver
	logs    *loki.Loki
}

const (
	hostLogPath = "/var/log/backup.log"
	hostLogLine = "the backup is complete"
)

var manualPages = []manualPage{
	{
		path:    "README.md",
		results: []pageResult{{"the host's samples are printed", "first.alloy", isPrinted(`^node_load1\{.*\} \d`)}},
	},
	{
		path: "docs/install.md",
		results: []pageResult{
			{"the host's metrics arrive", "", hasSeries(`__name__="node_load1"`)},
			{"the host's log line arrives", "", (*pageRun).hasHostLogLine},
			{"the status is good", "", isPrinted(`(?i)all is well`)},
			{"the log file is listed", "", isPrinted(hostLogPath)},
			{"the reload succeeds", "", isPrinted(`^config reloaded`)},
		},
	},
	{
		path:  "docs/migrate.md",
		files: map[string]string{".": "testdata/migrate"},
		results: []pageResult{
			{"the samples of prometheus.yml arrive", "prometheus.yml", hasSeries(`job="agent"`)},
			{"the Collector's pipeline is converted", "", hasFile("converted.alloy", "otelcol.receiver.otlp")},
			{"the differences are reported", "", hasFile("differences.txt", "zpages")},
		},
	},
	{path: "docs/builds.md"},
	{path: "docs/kubernetes.md"},
	{path: "docs/aggregation.md"},
	{
		path: "docs/clustering.md",
		results: []pageResult{
			{"three nodes serve", "", isPrinted(`(^.*node-[567] .*serving.*\n){3}`)},
			{"the targets have different owners", "", (*pageRun).hasSeveralOwners},
			{"each target is scraped, and only once in an interval", "", (*pageRun).hasEachScrapeOnce},
			{"the secret is written", "", hasFile("cluster.secret", "=\n")},
		},
	},
	{
		path: "docs/logs.md",
		results: []pageResult{
			{"the line is parsed", "", isPrinted(`^2026-01-02T03:04:05Z \{level="WARN"\} metadata=\{user="ada"\} payment declined$`)},
		},
	},
	{
		path:  "docs/test-changes.md",
		files: map[string]string{"examples": "../examples"},
		results: []pageResult{
			{"the line is parsed", "", isPrinted(`^2026-01-02T03:04:05Z \{job="shop", level="info"\} paid$`)},
			{"the tests of the examples pass", "", isPrinted(`^[1-9]\d* passed, 0 failed$`)},
		},
	},
}

// The commands of a page work when a user pastes them into one shell, and have the results that the
// page describes. A block below a comment <!-- needs: … --> is not run.
func TestCommandsOfTheManualWork(t *testing.T) {
	if os.Getenv(sandboxVariable) == "" {
		buildProgram(t, slimProgram)
	}
	t.Parallel()
	for _, page := range manualPages {
		t.Run(filepath.Base(page.path), func(t *testing.T) {
			t.Parallel()
			if enterSandbox(t) {
				runPage(t, page)
			}
		})
	}
}

var makeCommand = regexp.MustCompile(`(?m)^ *make ([\w-]+)`)

// All blocks, also those that are not run, have a valid syntax and name existing targets of make.
func TestCommandsOfTheManualAreWellFormed(t *testing.T) {
	testenv.RequireIntegration(t, "bash")
	makefiles := readMakefiles(t)

	for _, page := range manualPages {
		for _, block := range readShellBlocks(t, page.path) {
			// An unterminated here-document is only a warning.
			out, err := exec.Command("bash", "-n", "-c", block.text).CombinedOutput()
			if err != nil || len(out) > 0 {
				t.Errorf("%s:%d: %v: %s", page.path, block.line, err, out)
			}

			for _, match := range makeCommand.FindAllStringSubmatch(block.text, -1) {
				if !strings.Contains(makefiles, "\n"+match[1]+":") {
					t.Errorf("%s:%d: make has no target %s", page.path, block.line, match[1])
				}
			}
		}
	}
}

func readMakefiles(t *testing.T) (text string) {
	included, _ := filepath.Glob("../.ci/*.mk")
	for _, path := range append(included, "../Makefile") {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		text += string(content)
	}
	return text
}

func runPage(t *testing.T, page manualPage) {
	run := &pageRun{
		terminal: newTerminal(t),
		metrics:  receivers.New(receivers.Config{}),
		logs:     loki.New(loki.Config{}),
	}
	serveURL(t, "127.0.0.1:9090", "/api/v1/write", run.metrics)
	serveURL(t, "127.0.0.1:3100", "/loki/api/v1/push", run.logs)

	createFile(t, hostLogPath, hostLogLine+"\n")
	for destination, source := range page.files {
		if err := os.CopyFS(filepath.Join(run.dir, destination), os.DirFS(source)); err != nil {
			t.Fatal(err)
		}
	}

	script := buildPageScript(readShellBlocks(t, page.path))
	run.runScript(page.path, script, func(command string) {
		for _, result := range page.results {
			if slices.Contains(strings.Fields(command), result.config) {
				run.waitUntil(result.description, func() bool { return result.holds(run) })
			}
		}
	})

	for _, result := range page.results {
		if !result.holds(run) {
			t.Errorf("%s: a result is missing: %s", page.path, result.description)
		}
	}
	if fault := faultPattern.FindString(run.readScreen()); fault != "" {
		t.Errorf("%s: the output reports a fault: %s", page.path, fault)
	}
}

// serveURL serves one path until the test ends.
func serveURL(t *testing.T, address, path string, handler http.Handler) {
	mux := http.NewServeMux()
	mux.Handle(path, handler)

	server, err := testbed.Serve(address, 0, mux)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
}

// isPrinted returns the condition that the output matches a pattern, in which ^ and $ apply to lines.
func isPrinted(pattern string) func(*pageRun) bool {
	expression := regexp.MustCompile("(?m)" + pattern)
	return func(run *pageRun) bool { return expression.MatchString(run.readScreen()) }
}

// hasFile returns the condition that a file in the working directory contains a text.
func hasFile(name, text string) func(*pageRun) bool {
	return func(run *pageRun) bool {
		content, err := os.ReadFile(filepath.Join(run.dir, name))
		return err == nil && strings.Contains(string(content), text)
	}
}

// hasSeries returns the condition that a series with a label has arrived.
func hasSeries(label string) func(*pageRun) bool {
	return func(run *pageRun) bool {
		return slices.ContainsFunc(run.metrics.Series(), func(series string) bool { return strings.Contains(series, label) })
	}
}

func (run *pageRun) hasHostLogLine() bool {
	return slices.ContainsFunc(run.logs.Lines(), func(line loki.Line) bool {
		return line.Text == hostLogLine && strings.Contains(line.Labels, `job="host"`)
	})
}

// targetRow matches a row of divvy fleet targets, and its owner.
var targetRow = regexp.MustCompile(`(?m)^(node-[567]) .* http://127\.0\.0\.1:1234[567]/metrics `)

func (run *pageRun) hasSeveralOwners() bool {
	rows := targetRow.FindAllStringSubmatch(run.readScreen(), -1)
	return len(rows) == 3 && slices.ContainsFunc(rows, func(row []string) bool { return row[1] != rows[0][1] })
}

// hasEachScrapeOnce reports whether each of the three nodes has been scraped successfully, and
// never twice within half of the interval of 15 seconds.
func (run *pageRun) hasEachScrapeOnce() bool {
	for _, port := range []string{"12345", "12346", "12347"} {
		samples := run.metrics.Samples(`{__name__="up", instance="127.0.0.1:` + port + `", job="prometheus.scrape.nodes"}`)
		if !slices.ContainsFunc(samples, func(s receivers.Sample) bool { return s.V == 1 }) {
			return false
		}

		for i, sample := range samples {
			isEarly := i > 0 && sample.T-samples[i-1].T < 7500
			if isEarly || sample.Offered > 1 {
				return false
			}
		}
	}
	return true
}
