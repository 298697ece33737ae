package e2e

import (
	"cmp"
	"context"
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

	"github.com/divvy-collector/divvy/internal/testbed"
)

// A divvy is one process with its configuration and storage, which survive restarts.
type divvy struct {
	w           *world
	dir         string // config.alloy, storage/, log
	storage     string
	addr        string
	args        []string // extra flags
	currentArgs []string // extra flags for the binary under test only
	env         []string // extra variables, as NAME=value
	wrap        []string // prefix of the command line; nil: none
	program     string   // a program with the same flags; empty: the binary under test

	cmd  *exec.Cmd
	exit chan error // receives the result of cmd.Wait, once
}

// newDivvy prepares a divvy that scrapes the world's fleet once a second and
// writes to its receiver.
func (w *world) newDivvy() *divvy {
	w.t.Helper()
	dir := w.t.TempDir()
	d := &divvy{w: w, dir: dir, storage: filepath.Join(dir, "storage"), addr: w.host + ":12345"}
	d.configure(w.formatFleetConfig("", w.formatEndpoint(9009, "")))
	return d
}

// formatEndpoint returns an endpoint block for a port of the world, with extra arguments.
func (w *world) formatEndpoint(port int, more string) string {
	return fmt.Sprintf("  endpoint {\n    url = \"http://%s:%d/api/v1/write\"\n    remote_timeout = \"3s\"\n%s  }\n", w.host, port, more)
}

// formatFleetConfig returns a configuration that scrapes the fleet, with the extra arguments in
// scrape, and writes to endpoints.
func (w *world) formatFleetConfig(scrape string, endpoints ...string) string {
	return w.formatTimedConfig(time.Second, 900*time.Millisecond, scrape, endpoints...)
}

// formatTimedConfig is formatFleetConfig with a custom scrape interval and timeout.
func (w *world) formatTimedConfig(interval, timeout time.Duration, scrape string, endpoints ...string) string {
	var b strings.Builder
	b.WriteString("prometheus.scrape \"fleet\" {\n  targets = [\n")
	for _, g := range w.fleet.Groups(w.targets.Addr()) {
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
	d.w.t.Helper()
	if err := os.WriteFile(d.path("config.alloy"), []byte(text), 0o644); err != nil {
		d.w.t.Fatal(err)
	}
}

func (d *divvy) path(name string) string { return filepath.Join(d.dir, name) }

// start runs the process until the test ends, and waits until it is ready.
func (d *divvy) start() {
	d.w.t.Helper()
	d.launch()
	d.awaitReady()
}

func (d *divvy) awaitReady() {
	d.w.t.Helper()
	d.w.waitUntil(20*time.Second, "divvy is ready", func() bool {
		select {
		case err := <-d.exit:
			d.exit <- err
			d.w.t.Fatalf("divvy ended: %v\n%s", err, d.readLogTail())
		default:
		}
		status, _ := d.get("/-/ready")
		return status == http.StatusOK
	})
}

// launch starts the process without waiting for it to be ready.
func (d *divvy) launch() {
	d.w.t.Helper()
	var newer []string
	if d.program == "" {
		newer = d.currentArgs
	}
	d.spawn(slices.Concat(d.wrap, []string{cmp.Or(d.program, *binary), "run", "--server.http.listen-addr=" + d.addr, "--storage.path=" + d.storage},
		d.args, newer, []string{d.path("config.alloy")}))
}

// spawn runs args as the process.
func (d *divvy) spawn(args []string) {
	d.w.t.Helper()
	log, err := os.OpenFile(d.path("log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		d.w.t.Fatal(err)
	}
	defer log.Close()
	d.cmd = exec.Command(args[0], args[1:]...)
	d.cmd.Env = append(os.Environ(), d.env...)
	d.cmd.Stdout, d.cmd.Stderr = log, log
	if err := d.cmd.Start(); err != nil {
		d.w.t.Fatal(err)
	}
	cmd, exit := d.cmd, make(chan error, 1)
	d.exit = exit
	go func() { exit <- cmd.Wait() }()
	d.w.t.Cleanup(func() {
		cmd.Process.Kill()
		<-exit
		exit <- nil
		if crash := d.findCrash(); crash != "" {
			d.w.t.Errorf("divvy crashed:\n%s", crash)
			forbidRepeat(d.w.t)
		} else if d.w.t.Failed() {
			d.w.t.Logf("log of divvy:\n%s", d.readLogTail())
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
	d.w.t.Helper()
	if err := d.cmd.Process.Signal(sig); err != nil {
		d.w.t.Fatal(err)
	}
}

// awaitExit waits for the process to exit, and returns its exit code.
func (d *divvy) awaitExit(limit time.Duration) int {
	d.w.t.Helper()
	select {
	case err := <-d.exit:
		d.exit <- err
		var status *exec.ExitError
		if errors.As(err, &status) {
			return status.ExitCode()
		}
		return 0
	case <-time.After(limit):
		d.w.t.Fatalf("divvy has not ended within %s", limit)
		return -1
	}
}

// stop sends SIGTERM, on which the process drains its queues, and expects exit code 0.
func (d *divvy) stop() {
	d.w.t.Helper()
	d.signal(syscall.SIGTERM)
	if code := d.awaitExit(30 * time.Second); code != 0 {
		d.w.t.Errorf("divvy exited with code %d", code)
	}
}

// kill sends SIGKILL, waits for the exit, and returns the time of the signal.
func (d *divvy) kill() time.Time {
	d.w.t.Helper()
	at := time.Now()
	d.signal(syscall.SIGKILL)
	d.awaitExit(5 * time.Second)
	return at
}

// directTransport uses no proxy.
var directTransport = &http.Transport{DisableKeepAlives: true}

// get sends a GET request to the process. The status is 0 if there is no response.
func (d *divvy) get(path string) (status int, body string) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+d.addr+path, nil)
	if err != nil {
		d.w.t.Fatal(err)
	}
	req.Close = true
	resp, err := directTransport.RoundTrip(req)
	if err != nil {
		return 0, ""
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(text)
}

// startSingleNode starts a world with one divvy, and waits for the first scrape to arrive.
func startSingleNode(t *testing.T, cfg testbed.FleetConfig) (*world, *divvy) {
	t.Helper()
	w := newWorld(t, cfg)
	d := w.newDivvy()
	d.start()
	w.awaitReceived(1)
	return w, d
}
