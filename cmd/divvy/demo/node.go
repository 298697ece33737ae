package demo

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// A node is one member of the cluster. Its name, address and storage persist across restarts of its
// process. Only the demo's goroutine uses it, except that the output of the process is written to
// log.
type node struct {
	name string
	addr string // host:port of its HTTP server, the same for every process
	dir  string

	process *exec.Cmd
	log     *logTail
	exited  chan struct{} // closed when the process has exited
	err     error         // result of the process; valid once exited is closed
	leaving bool          // SIGTERM was sent
	started time.Time     // of the current process
	gone    time.Time     // when it exited with data on its disk; otherwise zero

	cpu, samples rateMeter
}

// newNode returns a node without a process. Its storage is below dir.
func newNode(name, dir string) (*node, error) {
	// The kernel does not reuse a port soon, so this one is still free when the node binds it, also
	// after a restart.
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("find a port for %s: %w", name, err)
	}
	defer free.Close()

	n := &node{name: name, addr: free.Addr().String(), dir: filepath.Join(dir, name)}
	if err := os.MkdirAll(n.dir, 0o700); err != nil {
		return nil, fmt.Errorf("create a directory for %s: %w", name, err)
	}
	return n, nil
}

// start starts a process that runs config and joins peers.
func (n *node) start(divvy, config string, peers []string, journal *journal) error {
	file, err := os.OpenFile(filepath.Join(n.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("start %s: %w", n.name, err)
	}
	n.log = &logTail{node: n.name, journal: journal, file: file}

	n.process = exec.Command(divvy, "run",
		"--server.http.listen-addr="+n.addr,
		"--storage.path="+filepath.Join(n.dir, "data"),
		"--feature.component-shutdown-deadline="+shutdownDeadline.String(),
		"--cluster.enabled",
		"--cluster.name=demo",
		"--cluster.node-name="+n.name,
		"--cluster.join-addresses="+strings.Join(peers, ","),
		config)
	n.process.Env = append(os.Environ(), nodeVariable+"="+n.name, logVariable+"="+n.inputLogPath())
	n.process.Stdout = n.log
	n.process.Stderr = n.log
	killWithParent(n.process)

	if err := n.process.Start(); err != nil {
		file.Close()
		return fmt.Errorf("start %s: %w", n.name, err)
	}

	n.exited = make(chan struct{})
	n.err = nil
	n.leaving = false
	n.started = time.Now()
	n.gone = time.Time{}
	n.cpu = rateMeter{}
	n.samples = rateMeter{}

	go n.wait(n.process, file, n.exited)
	return nil
}

// inputLogPath returns the path of the log file that the node reads.
func (n *node) inputLogPath() string { return filepath.Join(n.dir, "program.log") }

// wait waits for the process to exit. Closing ended publishes n.err.
func (n *node) wait(process *exec.Cmd, log io.Closer, ended chan<- struct{}) {
	n.err = process.Wait()
	log.Close()
	close(ended)
}

// isRunning reports whether the process has not ended.
func (n *node) isRunning() bool {
	select {
	case <-n.exited:
		return false
	default:
		return true
	}
}

// isActive reports whether the node is running and not stopping.
func (n *node) isActive() bool { return n.isRunning() && !n.leaving }

// stop sends SIGTERM to the process.
func (n *node) stop() {
	n.leaving = true
	// This fails only if the process has already exited.
	_ = n.process.Process.Signal(syscall.SIGTERM)
}

// kill ends the process at once and waits for its end.
func (n *node) kill() {
	_ = n.process.Process.Kill()
	<-n.exited
	n.gone = time.Now() // after its last scrape
}

// exitError returns nil if the process exited because of stop, and otherwise the cause. A process
// that had no signal handler yet is terminated by SIGTERM itself.
func (n *node) exitError() error {
	if n.leaving {
		if n.err == nil || n.endedBy(syscall.SIGTERM) {
			return nil
		}
	}

	why := "without an error"
	if n.err != nil {
		why = n.err.Error()
	}
	return fmt.Errorf("%s has failed (%s); the end of its log:\n%s", n.name, why, n.log.lastLines())
}

// endedBy reports whether a signal ended the process.
func (n *node) endedBy(sig syscall.Signal) bool {
	status, ok := n.process.ProcessState.Sys().(syscall.WaitStatus)
	return ok && status.Signaled() && status.Signal() == sig
}

// stage returns the lifecycle stage of the node.
func (n *node) stage() string {
	switch stage := n.log.currentStage(); {
	case !n.gone.IsZero() && n.leaving:
		return "stopped"
	case !n.gone.IsZero():
		return "killed"
	case !n.isRunning():
		return "ended"
	case stage == "":
		return "starting"
	default:
		return stage
	}
}

// pollState returns the state of the node. The metrics are missing if it does not respond in time.
func (n *node) pollState(client *http.Client) nodeState {
	s := nodeState{name: n.name, stage: n.stage(), addr: n.addr, gone: !n.gone.IsZero()}
	if !n.isRunning() {
		return s
	}

	sums, err := n.fetchMetrics(client)
	if err != nil {
		return s
	}

	now := time.Now()
	s.responds = true
	s.targets = int(sums["prometheus_scrape_targets_gauge"])
	s.backlog = int64(sums["prometheus_remote_storage_samples_pending"])
	s.rss = uint64(sums["divvy_resources_process_resident_memory_bytes"])
	s.anonymous = n.readAnonymousMemory()
	s.cpu = n.cpu.perSecond(now, sums["divvy_resources_process_cpu_seconds_total"])
	s.read = int64(sums["loki_source_file_read_bytes_total"])
	s.linesLate = time.Duration(sums["divvy_loki_write_backlog_seconds"] * float64(time.Second))
	s.samples = n.samples.perSecond(now, sums["prometheus_remote_storage_samples_in_total"])
	return s
}

// readAnonymousMemory returns the resident memory of the process without file pages, or 0 if it is
// unavailable.
func (n *node) readAnonymousMemory() uint64 {
	proc, err := procfs.NewProc(n.process.Process.Pid)
	if err != nil {
		return 0
	}

	status, err := proc.NewStatus()
	if err != nil {
		return 0
	}
	return status.RssAnon
}

// fetchMetrics scrapes the node and returns the sum of each metric by name.
func (n *node) fetchMetrics(client *http.Client) (map[string]float64, error) {
	res, err := client.Get("http://" + n.addr + "/metrics")
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	return sumMetrics(res.Body)
}

// sumMetrics returns the sum of each metric by name.
func sumMetrics(text io.Reader) (map[string]float64, error) {
	sums := map[string]float64{}
	lines := bufio.NewScanner(text)
	for lines.Scan() {
		line := lines.Text()
		if strings.HasPrefix(line, "#") {
			continue
		}

		name := line[:max(0, strings.IndexAny(line, "{ "))]
		value, err := strconv.ParseFloat(line[strings.LastIndexByte(line, ' ')+1:], 64)
		if err == nil {
			sums[name] += value
		}
	}
	return sums, lines.Err()
}

// Environment variables with the name of the node and the path of its input log.
const (
	nodeVariable = "DIVVY_DEMO_NODE"
	logVariable  = "DIVVY_DEMO_LOG"
)

// configText returns the configuration of every node. Logs are sent to push.
func configText(bed *testbed.Bed, push string, interval time.Duration) string {
	return fmt.Sprintf(`// Written by divvy demo, the same for every node. One of your own looks like this.

// The demo reads the log of every node. The default, logfmt, is easier for people.
logging {
	format = "json"
}

// Where the targets come from.
discovery.http "demo" {
	url              = %q
	refresh_interval = "5s"
}

// Scrape the targets. The nodes share them.
prometheus.scrape "demo" {
	targets         = discovery.http.demo.targets
	scrape_interval = %q
	scrape_timeout  = %q
	forward_to      = [prometheus.remote_write.demo.receiver]

	clustering {
		enabled = true
	}

	// Only for the demo: its targets record which node scrapes them.
	http_headers = {%q = [sys.env(%q)]}
}

// Where the samples go.
prometheus.remote_write "demo" {
	endpoint {
		url = %q

		queue_config {
			max_backoff = "1s"
		}
	}
}

// Each node reads its own log file.
loki.source.file "demo" {
	targets    = [{__path__ = sys.env(%q), job = "demo", node = sys.env(%q)}]
	forward_to = [loki.write.demo.receiver]
}

// Where the lines go.
loki.write "demo" {
	endpoint {
		url                = %q
		max_backoff_period = "1s"
	}
}
`, bed.DiscoveryURL(), interval, interval, testbed.NodeHeader, nodeVariable,
		bed.WriteURL(), logVariable, nodeVariable, push)
}
