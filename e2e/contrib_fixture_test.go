package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// The real Collectors, as targets of the Makefile.
const (
	contribProgram     = ".cache/otelcol-contrib"
	contribLokiProgram = ".cache/otelcol-loki"
)

// contribFlags disable the feature gates that divvy disables, by program.
var contribFlags = map[string][]string{contribProgram: {
	"--feature-gates=-pkg.stanza.addDefaultScopeName",
	"--feature-gates=-pkg.translator.zipkin.DontEmitV0ScopeConventions,-pkg.translator.zipkin.EmitV1ScopeConventions",
	"--feature-gates=-receiver.kubeletstats.cpuUsageScrapeBased",
}}

// A contribCase is a configuration of the Collector with its input. Its files can use the variables
// HOST, the address of the fixture; DIR, a temporary directory; and DATA, which is testdata/contrib.
type contribCase struct {
	name     string
	files    []string // several are merged
	required []string // texts that the output must contain; the program is stopped when it does

	prepare func(*contribFixture)          // sets up the sources, once for both programs; may be nil
	signal  string                         // the file of testdata/contrib to send by OTLP; empty: none
	observe func(*contribFixture) []string // reads the output; nil: it is sent to the backend

	ignored    []string // fields of OTLP's JSON that differ between two runs
	renamed    []string // pairs of a text in the Collector's output, and the text that divvy writes instead
	isPeriodic bool     // the output repeats, so duplicates are not compared
}

// A contribFixture runs the Collector and then divvy, with the same addresses, files and times.
type contribFixture struct {
	*fixture
	process  *divvy
	now      time.Time
	required []string
}

// compareWithCollector checks that each case gives the same output in a Collector and in divvy.
func compareWithCollector(t *testing.T, target string, cases []contribCase) {
	testenv.RequireLong(t)
	collector := buildProgram(t, target)
	t.Parallel()

	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			fx := newContribFixture(t, c)
			flags := fx.writeConfigs(c.files)

			want := fx.runProgram(c, slices.Concat([]string{collector}, contribFlags[target], flags))
			got := fx.runProgram(c, fx.formatDivvyCommand(flags))

			replacer := strings.NewReplacer(c.renamed...)
			for i, line := range want {
				want[i] = replacer.Replace(line)
			}
			slices.Sort(want)

			t.Logf("lines of output: %d from the Collector, %d from divvy", len(want), len(got))
			if !slices.Equal(got, want) {
				t.Errorf("only from the Collector:\n%s\nonly from divvy:\n%s", subtractLines(want, got), subtractLines(got, want))
			}
		})
	}
}

func newContribFixture(t *testing.T, c contribCase) *contribFixture {
	if len(c.required) == 0 {
		t.Fatal("the case requires no text, so it would pass without output")
	}

	data, err := filepath.Abs("testdata/contrib")
	if err != nil {
		t.Fatal(err)
	}

	fx := &contribFixture{fixture: newFixture(t, testbed.FleetConfig{Targets: 1}), now: time.Now(), required: c.required}
	fx.process = fx.newDivvy()
	fx.process.env = []string{"HOST=" + fx.host, "DIR=" + fx.process.dir, "DATA=" + data}
	if c.prepare != nil {
		c.prepare(fx)
	}
	return fx
}

// writeConfigs writes the files, and returns a flag --config for each.
func (fx *contribFixture) writeConfigs(files []string) (flags []string) {
	for i, text := range files {
		flags = append(flags, "--config="+fx.writeFile(fmt.Sprintf("collector-%d.yaml", i), text))
	}
	return flags
}

// writeFile writes a file into DIR, and returns its path.
func (fx *contribFixture) writeFile(name, text string) string {
	path := fx.process.path(name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		fx.t.Fatal(err)
	}
	return path
}

// formatDivvyCommand returns divvy's equivalent of the Collector's flags. A single file is its argument.
func (fx *contribFixture) formatDivvyCommand(flags []string) []string {
	command := []string{
		*binary, "run", "--config.format=otelcol",
		"--server.http.listen-addr=" + fx.process.addr,
		"--storage.path=" + fx.process.storage,
	}
	if len(flags) == 1 {
		return append(command, strings.TrimPrefix(flags[0], "--config="))
	}
	return append(command, flags...)
}

// runProgram runs a command with the input of c, and returns the sorted lines of its output.
func (fx *contribFixture) runProgram(c contribCase, command []string) (output []string) {
	fx.t.Logf("running %s", command[0])
	backend := &contribBackend{t: fx.t, ignored: c.ignored}
	server := fx.serve(fx.host+":25318", backend)
	defer server.Close()

	fx.process.spawn(command)
	if c.signal != "" {
		fx.sendSignal(c.signal)
	}

	if c.observe != nil {
		output = c.observe(fx)
	} else {
		fx.awaitRequired(backend.listLines)
	}

	// The Collector handles signals only some time after it has started to serve, so only divvy's
	// exit code is checked.
	fx.process.signal(syscall.SIGTERM)
	code := fx.process.awaitExit(30 * time.Second)
	if command[0] == *binary && code != 0 {
		fx.t.Errorf("divvy exited with code %d", code)
	}

	// Output that is sent during the shutdown is compared too.
	output = append(output, backend.listLines()...)
	slices.Sort(output)
	if c.isPeriodic {
		return slices.Compact(output)
	}
	return output
}

// sendSignal sends a file of testdata/contrib by OTLP, as soon as the program listens. Each NOW in
// the file is replaced by the time of the fixture, in seconds.
func (fx *contribFixture) sendSignal(signal string) {
	text := strings.ReplaceAll(fx.readData(signal+".json"), "NOW", strconv.FormatInt(fx.now.Unix(), 10))
	kind, _, _ := strings.Cut(signal, "-")

	fx.awaitWhileRunning("the input is accepted", func() bool {
		response := fx.request(http.MethodPost, ":24318/v1/"+kind, text)
		return response.status == http.StatusOK
	})
}

func (fx *contribFixture) readData(name string) string {
	text, err := os.ReadFile(filepath.Join("testdata/contrib", name))
	if err != nil {
		fx.t.Fatal(err)
	}
	return string(text)
}

// awaitRequired calls read until its lines contain all required texts, and returns those lines.
func (fx *contribFixture) awaitRequired(read func() []string) (lines []string) {
	isComplete := false
	defer func() {
		if !isComplete {
			fx.t.Logf("the output so far:\n%s", strings.Join(lines, "\n"))
		}
	}()

	fx.awaitWhileRunning(fmt.Sprintf("the output contains %q", fx.required), func() bool {
		lines = read()
		text := strings.Join(lines, "\n")
		isComplete = !slices.ContainsFunc(fx.required, func(s string) bool { return !strings.Contains(text, s) })
		return isComplete
	})
	return lines
}

// awaitWhileRunning waits for ok to become true, and fails the test at once if the program exits.
func (fx *contribFixture) awaitWhileRunning(what string, ok func() bool) {
	fx.waitUntil(time.Minute, what, func() bool {
		if len(fx.process.exit) > 0 {
			fx.t.Fatalf("%s: the program has exited", what)
		}
		return ok()
	})
}

// A contribResponse is a response of the program. Its status is 0 if the request has failed.
type contribResponse struct {
	status            int
	contentType, body string
}

// request sends a request with a JSON body to a port and path of the fixture's host.
func (fx *contribFixture) request(method, portAndPath, body string) contribResponse {
	req, err := http.NewRequestWithContext(fx.t.Context(), method, "http://"+fx.host+portAndPath, strings.NewReader(body))
	if err != nil {
		fx.t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")

	client := http.Client{Transport: directTransport, Timeout: 30 * time.Second}
	resp, err := client.Do(req)
	if err != nil {
		return contribResponse{}
	}
	defer resp.Body.Close()

	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return contribResponse{}
	}
	return contribResponse{resp.StatusCode, resp.Header.Get("Content-Type"), string(text)}
}

// get returns the lines of a response: its status and content type, and then its body.
func (fx *contribFixture) get(portAndPath string) []string {
	response := fx.request(http.MethodGet, portAndPath, "")
	head := fmt.Sprintf("GET %s: %d %s", portAndPath, response.status, response.contentType)
	return append([]string{head}, strings.Split(response.body, "\n")...)
}

// subtractLines returns the lines of a, without one occurrence for each line of b.
func subtractLines(a, b []string) string {
	rest := slices.Clone(a)
	for _, line := range b {
		if i := slices.Index(rest, line); i >= 0 {
			rest = slices.Delete(rest, i, i+1)
		}
	}
	return strings.Join(rest, "\n")
}
