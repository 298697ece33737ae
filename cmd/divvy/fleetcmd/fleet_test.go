package fleetcmd

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/fleet/traffic"
	"github.com/divvy-collector/divvy/testkit/script"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// now is the time on the fake node's clock.
var now = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// Each file in testdata/script is a shell session against a fake node whose responses are stored in
// testdata/api/NAME. Besides divvy fleet, it can use these commands:
//
//	node NAME [PREFIX]   start a node with these responses at $ADDR
//	guard NAME PASSWORD  require these credentials from now on
//	file NAME            write the text below into a file
//	asked                print the first request of the last command
//	divvy __complete …   print shell completions
func TestSessions(t *testing.T) {
	root, err := filepath.Abs("testdata/api")
	if err != nil {
		t.Fatal(err)
	}
	script.Run(t, "testdata/script/*.txt", func(t *testing.T) func(script.Command) string {
		t.Chdir(t.TempDir())
		s := &shell{t: t, root: root}
		return s.run
	})
}

// The stored responses contain only fields of the API.
func TestStoredResponsesMatchTheAPI(t *testing.T) {
	f := func(name string, v any) {
		t.Helper()
		files, err := filepath.Glob("testdata/api/*/" + name + ".json")
		if err != nil || len(files) == 0 {
			t.Fatalf("no responses of %s: %v", name, err)
		}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			dec := json.NewDecoder(bytes.NewReader(text))
			dec.DisallowUnknownFields()
			if err := dec.Decode(v); err != nil {
				t.Errorf("%s: %v", file, err)
			}
		}
	}
	f("status", new(fleet.Status))
	f("targets", new(targets.Page))
	f("owner", new(targets.Page))
	f("coverage", new([]fleet.Coverage))
	f("events", new([]fleet.Event))
	f("logs", new(report.LogPage))
	f("volume", new(traffic.Volume))
}

// No response causes a panic.
func FuzzResponseIsPrintedOrRejected(f *testing.F) {
	files, err := filepath.Glob("testdata/api/*/*.json")
	if err != nil || len(files) == 0 {
		f.Fatalf("no responses: %v", err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	p := printer{w: io.Discard, columns: 80, colours: true}
	f.Fuzz(func(t *testing.T, text []byte) {
		resp := apiResponse{body: text, at: now}
		var fleet fleet.Status
		if json.Unmarshal(text, &fleet) == nil {
			criteria{}.showStatus(p, observation{resp: resp, fleet: fleet}, "")
			showCoverage(p, resp, fleet)
		}
		var page targets.Page
		if json.Unmarshal(text, &page) == nil {
			showTargets(p, resp, page)
			showOwners(p, resp, "x", page)
		}
		var logs report.LogPage
		if json.Unmarshal(text, &logs) == nil {
			showLogs(p, resp, logs)
		}
		var list eventList
		if json.Unmarshal(text, &list) == nil {
			e := &eventsCommand{session: &session{Out: io.Discard}}
			e.showRows(now, list.filterRecent(now, time.Hour))
			e.showTable(now, list)
		}
	})
}

func TestEachCommandHasAnExample(t *testing.T) {
	root := New(Config{Out: io.Discard, Err: io.Discard, Getenv: func(string) string { return "" }})
	for _, cmd := range append(root.Commands(), root) {
		if !strings.HasPrefix(cmd.Example, "  divvy fleet ") || cmd.Long == "" {
			t.Errorf("%s: help is %q, example %q", cmd.CommandPath(), cmd.Long, cmd.Example)
		}
	}
}

// A shell is one session.
type shell struct {
	t            *testing.T
	root         string
	addr         string
	credentials  [2]string
	prefix       string
	firstRequest string
}

func (s *shell) run(c script.Command) string {
	switch c.Words[0] {
	case "node":
		s.startNode(c.Words[1])
		s.prefix = strings.Join(c.Words[2:], "")
		return ""
	case "guard":
		s.credentials = [2]string{c.Words[1], c.Words[2]}
		return ""
	case "file":
		if err := os.WriteFile(c.Words[1], []byte(c.Input), 0o600); err != nil {
			s.t.Fatal(err)
		}
		return ""
	case "asked":
		return s.firstRequest + "\n"
	case "fleet":
		return s.runFleet(c.Words)
	case "divvy":
		return s.runFleet(c.Words[1:])
	}
	s.t.Fatalf("unknown command %q", c.Words[0])
	return ""
}

// startNode starts a fake node that serves the stored responses.
func (s *shell) startNode(name string) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.firstRequest = cmp.Or(s.firstRequest, r.URL.RequestURI())
		w.Header().Set("Date", now.Format(http.TimeFormat))
		user, password, _ := r.BasicAuth()
		route, ok := strings.CutPrefix(r.URL.Path, s.prefix+"/api/v0/fleet/")
		switch {
		case s.credentials != [2]string{user, password}:
			http.Error(w, "Unauthorized", http.StatusUnauthorized)
		case !ok:
			http.NotFound(w, r)
		case r.URL.Query().Get("l") == "{":
			http.Error(w, "selector {: the closing brace is missing", http.StatusBadRequest)
		default:
			http.ServeFile(w, r, filepath.Join(s.root, name, route+".json"))
		}
	}))
	s.t.Cleanup(node.Close)
	s.addr = strings.TrimPrefix(node.URL, "http://")
}

// runFleet runs divvy fleet and returns its output, with $ADDR for the address.
func (s *shell) runFleet(args []string) string {
	s.firstRequest = ""
	var out bytes.Buffer
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "$ADDR", s.addr)
	}
	code := execute(s.t, &out, s.addr, args)
	text := out.String()
	if s.addr != "" {
		text = strings.ReplaceAll(text, s.addr, "$ADDR")
	}
	if code != 0 {
		text += fmt.Sprintf("exit %d\n", code)
	}
	return text
}

// execute runs divvy fleet with args against the node at addr, as main does.
func execute(t *testing.T, out *bytes.Buffer, addr string, args []string) (code int) {
	t.Helper()
	cmd := &cobra.Command{Use: "divvy", SilenceErrors: true, SilenceUsage: true}
	cmd.AddCommand(New(Config{Out: out, Err: out, Getenv: func(name string) string {
		return map[string]string{"DIVVY_ADDR": addr}[name]
	}}))
	cmd.SetOut(out)
	cmd.SetErr(out)
	cmd.SetArgs(args)
	err := cmd.ExecuteContext(t.Context())
	var exit *Exit
	if err != nil && !errors.As(err, &exit) {
		t.Errorf("%v: error %v has no exit code", args, err)
	}
	if exit == nil {
		return 0
	}
	if exit.Err != nil {
		fmt.Fprintf(out, "Error: %s\n", exit.Err)
	}
	return exit.Code
}
