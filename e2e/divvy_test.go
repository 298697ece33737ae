package e2e

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// A divvy is one process with its configuration and storage, which survive restarts.
type divvy struct {
	fx          *fixture
	dir         string // config.alloy, storage/, log
	storage     string
	addr        string
	args        []string    // extra flags
	currentArgs []string    // extra flags for the binary under test only
	env         []string    // extra variables, as NAME=value
	wrap        []string    // prefix of the command line; nil: none
	program     string      // a program with the same flags; empty: the binary under test
	tls         *tls.Config // for requests to it; nil: plain HTTP

	cmd  *exec.Cmd
	exit chan error // receives the result of cmd.Wait, once
}

// newDivvy prepares a divvy that scrapes the fixture's fleet once a second and
// writes to its receiver.
func (fx *fixture) newDivvy() *divvy {
	fx.t.Helper()
	dir := fx.t.TempDir()
	d := &divvy{fx: fx, dir: dir, storage: filepath.Join(dir, "storage"), addr: fx.host + ":22345"}
	d.configure(fx.formatFleetConfig("", fx.formatEndpoint(29009, "")))
	return d
}

// formatEndpoint returns an endpoint block for a port of the fixture, with extra arguments.
func (fx *fixture) formatEndpoint(port int, more string) string {
	return fmt.Sprintf("  endpoint {\n    url = \"http://%s:%d/api/v1/write\"\n%s  }\n", fx.host, port, more)
}

// formatFleetConfig returns a configuration that scrapes the fleet, with the extra arguments in
// scrape, and writes to endpoints.
func (fx *fixture) formatFleetConfig(scrape string, endpoints ...string) string {
	return fx.formatTimedConfig(time.Second, 900*time.Millisecond, scrape, endpoints...)
}

// formatTimedConfig is formatFleetConfig with a custom scrape interval and timeout.
func (fx *fixture) formatTimedConfig(interval, timeout time.Duration, scrape string, endpoints ...string) string {
	var b strings.Builder
	b.WriteString("prometheus.scrape \"fleet\" {\n  targets = [\n")
	for _, g := range fx.fleet.Groups(fx.targets.Addr()) {
		fmt.Fprintf(&b, "    {\"__address__\" = %q, \"__metrics_path__\" = %q, \"instance\" = %q},\n",
			g.Targets[0], g.Labels["__metrics_path__"], g.Labels["instance"])
	}
	fmt.Fprintf(&b, "  ]\n  scrape_interval = %q\n  scrape_timeout = %q\n  job_name = \"fleet\"\n", interval, timeout)
	b.WriteString("  body_size_limit = \"10MiB\"\n" + scrape)
	b.WriteString("  forward_to = [prometheus.remote_write.sink.receiver]\n}\n\n")
	b.WriteString("prometheus.remote_write \"sink\" {\n" + strings.Join(endpoints, "") + "}\n")
	return b.String()
}

// configure replaces the configuration file.
func (d *divvy) configure(text string) {
	d.fx.t.Helper()
	if err := os.WriteFile(d.path("config.alloy"), []byte(text), 0o644); err != nil {
		d.fx.t.Fatal(err)
	}
}

func (d *divvy) path(name string) string { return filepath.Join(d.dir, name) }

// start runs the process until the test ends, and waits until it is ready.
func (d *divvy) start() {
	d.fx.t.Helper()
	d.launch()
	d.awaitReady()
}

func (d *divvy) awaitReady() {
	d.fx.t.Helper()
	d.fx.waitUntil(20*time.Second, "divvy is ready", func() bool {
		select {
		case err := <-d.exit:
			d.exit <- err
			d.fx.t.Fatalf("divvy ended: %v\n%s", err, d.readLogTail())
		default:
		}
		status, _ := d.get("/-/ready")
		return status == http.StatusOK
	})
}

// launch starts the process without waiting for it to be ready.
func (d *divvy) launch() {
	d.fx.t.Helper()
	var newer []string
	if d.program == "" {
		newer = d.currentArgs
	}
	d.spawn(slices.Concat(d.wrap, []string{cmp.Or(d.program, *binary), "run", "--server.http.listen-addr=" + d.addr, "--storage.path=" + d.storage},
		d.args, newer, []string{d.path("config.alloy")}))
}

// spawn runs args as the process.
func (d *divvy) spawn(args []string) {
	d.fx.t.Helper()
	log, err := os.OpenFile(d.path("log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		d.fx.t.Fatal(err)
	}
	defer log.Close()
	d.cmd = exec.Command(args[0], args[1:]...)
	d.cmd.Env = append(os.Environ(), d.env...)
	d.cmd.Stdout, d.cmd.Stderr = log, log
	if err := d.cmd.Start(); err != nil {
		d.fx.t.Fatal(err)
	}
	cmd, exit := d.cmd, make(chan error, 1)
	d.exit = exit
	go func() { exit <- cmd.Wait() }()
	d.fx.t.Cleanup(func() {
		cmd.Process.Kill()
		<-exit
		exit <- nil
		if crash := d.findCrash(); crash != "" {
			d.fx.t.Errorf("divvy crashed:\n%s", crash)
			forbidRepeat(d.fx.t)
		} else if d.fx.t.Failed() {
			d.fx.t.Logf("log of divvy:\n%s", d.readLogTail())
		}
	})
}

// crashPattern matches the start of the Go runtime's report of a crash or a data race, and a
// recovered panic.
var crashPattern = regexp.MustCompile(`(?m)^(panic: |fatal error: |WARNING: DATA RACE)|BUG: panic in a component`)

// findCrash returns the start of the first crash report in the log, or "".
func (d *divvy) findCrash() string {
	text, _ := os.ReadFile(d.path("log"))
	at := crashPattern.FindIndex(text)
	if at == nil {
		return ""
	}
	return string(text[at[0]:min(len(text), at[0]+4000)])
}

// readLogTail returns the end of the log, which all processes of d share.
func (d *divvy) readLogTail() string {
	text, _ := os.ReadFile(d.path("log"))
	return string(text[max(0, len(text)-4000):])
}

func (d *divvy) signal(sig syscall.Signal) {
	d.fx.t.Helper()
	if err := d.cmd.Process.Signal(sig); err != nil {
		d.fx.t.Fatal(err)
	}
}

// awaitExit waits for the process to exit, and returns its exit code.
func (d *divvy) awaitExit(limit time.Duration) int {
	d.fx.t.Helper()
	select {
	case err := <-d.exit:
		d.exit <- err
		if status, ok := errors.AsType[*exec.ExitError](err); ok {
			return status.ExitCode()
		}
		return 0
	case <-time.After(limit):
		d.fx.t.Fatalf("divvy has not ended within %s", limit)
		return -1
	}
}

// stop sends SIGTERM, on which the process drains its queues, and expects exit code 0.
func (d *divvy) stop() {
	d.fx.t.Helper()
	d.signal(syscall.SIGTERM)
	if code := d.awaitExit(30 * time.Second); code != 0 {
		d.fx.t.Errorf("divvy exited with code %d", code)
	}
}

// checkLeakedGoroutines fails the test if the runtime finds goroutines that nothing can wake.
func (d *divvy) checkLeakedGoroutines() {
	d.fx.t.Helper()
	_, profile := d.get("/debug/pprof/goroutineleak?debug=1")
	if !strings.HasPrefix(profile, "goroutineleak profile: total 0\n") {
		d.fx.t.Errorf("divvy has leaked goroutines:\n%s", profile)
	}
}

// kill sends SIGKILL, waits for the exit, and returns the time of the signal.
func (d *divvy) kill() time.Time {
	d.fx.t.Helper()
	at := time.Now()
	d.signal(syscall.SIGKILL)
	d.awaitExit(5 * time.Second)
	return at
}

// directTransport uses no proxy.
var directTransport = &http.Transport{DisableKeepAlives: true}

// get sends a GET request to the process. The status is 0 if there is no response.
func (d *divvy) get(path string) (status int, body string) {
	return d.getWithin(5*time.Second, path)
}

// getWithin is like get for a route that may take longer.
func (d *divvy) getWithin(timeout time.Duration, path string) (status int, body string) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+d.addr+path, nil)
	if err != nil {
		d.fx.t.Fatal(err)
	}
	req.Close = true
	transport := directTransport
	if d.tls != nil {
		req.URL.Scheme = "https"
		transport = &http.Transport{DisableKeepAlives: true, TLSClientConfig: d.tls}
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return 0, ""
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(text)
}

// startSingleNode starts a fixture with one divvy, and waits for the first scrape to arrive.
func startSingleNode(t *testing.T, cfg testbed.FleetConfig) (*fixture, *divvy) {
	t.Helper()
	fx := newFixture(t, cfg)
	d := fx.newDivvy()
	d.start()
	fx.awaitReceived(1)
	return fx, d
}

// grepLog returns the matching lines from the logs of all processes of d.
func (d *divvy) grepLog(pattern string) []string {
	d.fx.t.Helper()
	text, err := os.ReadFile(d.path("log"))
	if err != nil {
		d.fx.t.Fatal(err)
	}
	re := regexp.MustCompile(pattern)
	return slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool { return !re.MatchString(line) })
}
