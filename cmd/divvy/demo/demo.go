package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/testkit/stall"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

const (
	// lateAfter is the age above which an arriving scrape counts as late.
	lateAfter = 10 * time.Second

	// shutdownDeadline is how long a stopping node may deliver its queued data.
	shutdownDeadline = 30 * time.Second

	// closeTimeout is how long all nodes may take to stop, before they are killed.
	closeTimeout = time.Minute

	// metricsTimeout limits a request for the metrics of a node.
	metricsTimeout = 500 * time.Millisecond
)

// Run shows a demo on out until ctx ends, the duration is over or q is pressed
// on in. It returns an error if a scrape is lost, or a slot was missed or served
// twice although no node was killed. A stall of the machine excuses missed slots.
func Run(ctx context.Context, cfg Config, in io.Reader, out io.Writer) (err error) {
	dir, err := os.MkdirTemp("", "divvy-demo-")
	if err != nil {
		return fmt.Errorf("make a directory for the demo: %w", err)
	}
	defer os.RemoveAll(dir)

	d, err := startDemo(cfg, dir)
	if err != nil {
		return err
	}
	defer d.abort()

	var background sync.WaitGroup
	defer background.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	background.Go(func() { stall.Watch(ctx, d.journal.recordStall) })

	if cfg.Duration > 0 {
		ctx, cancel = context.WithTimeout(ctx, cfg.Duration)
		defer cancel()
	}

	keys := make(chan byte)
	screen := openDisplay(ctx, in, out, keys)
	// Restore the terminal from raw mode even after a panic.
	defer sync.OnceFunc(screen.close)()

	err = d.runLoop(ctx, screen, keys)
	err = errors.Join(err, d.close(screen, keys))
	if err != nil {
		return err
	}

	last := d.collectState()
	screen.close()
	fmt.Fprintln(out, last.formatSummary())
	return last.checkGuarantees()
}

// A demo is a testbed and the nodes that scrape it. It is used by one goroutine.
type demo struct {
	cfg        Config
	dir        string // holds all files of the demo
	config     string // path of the configuration of every node
	bed        *testbed.Bed
	lines      *lineTracker
	client     *http.Client // for requests to nodes
	nodes      []*node      // in the order in which they were added; nodes that left cleanly are removed
	created    int          // number of nodes created so far
	kills      []nodeExit
	stops      []nodeExit // of nodes that still had undelivered data
	journal    *journal
	down       bool      // the receiver rejects all requests
	slotCutoff time.Time // later slots are not counted; zero: no cutoff
	closed     bool      // the nodes have exited; the counts remain available
	rate       rateMeter // of samples at the receiver
}

// startDemo starts the targets, the receiver and the first node. The other nodes start once that
// one serves: nodes that start simultaneously would each scrape all targets until they find each
// other.
func startDemo(cfg Config, dir string) (*demo, error) {
	bed, err := testbed.Open(testbed.Config{
		Fleet:    testbed.FleetConfig{Targets: cfg.Targets, Series: cfg.Series},
		Receiver: testbed.ReceiverConfig{LateAfter: lateAfter},
	})
	if err != nil {
		return nil, err
	}

	lines, err := startLineTracker()
	if err != nil {
		return nil, errors.Join(err, bed.Close())
	}

	d := &demo{
		cfg:     cfg,
		dir:     dir,
		config:  filepath.Join(dir, "demo.alloy"),
		bed:     bed,
		lines:   lines,
		client:  &http.Client{Transport: &http.Transport{}, Timeout: metricsTimeout},
		journal: &journal{started: time.Now()},
	}

	if err := os.WriteFile(d.config, []byte(configText(bed, lines.pushURL(), cfg.Interval)), 0o600); err != nil {
		d.abort()
		return nil, fmt.Errorf("write the demo's configuration: %w", err)
	}
	d.journal.addEvent("", "all nodes have one configuration: "+d.config)

	if err := d.addNode(); err != nil {
		d.abort()
		return nil, err
	}
	d.journal.addEvent(d.nodes[0].name, "shows the whole fleet at "+pageURL(d.nodes[0].addr))
	return d, nil
}

// runLoop shows the state every second, runs the script and handles keys, until ctx ends or q is
// pressed. It returns an error if a node fails.
func (d *demo) runLoop(ctx context.Context, screen display, keys <-chan byte) error {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()

	script := d.cfg.Script
	for {
		var next <-chan time.Time
		if len(script) > 0 {
			next = time.After(time.Until(d.journal.started.Add(script[0].At)))
		}

		if err := d.reconcileNodes(); err != nil {
			return err
		}
		screen.show(d.collectState())

		var err error
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		case <-next:
			err = d.applyAction(script[0].Do)
			script = script[1:]
		case key := <-keys:
			if isQuit(key) {
				return nil
			}
			err = d.handleKey(key)
		}
		if err != nil {
			return err
		}
	}
}

// isQuit reports whether key ends the demo: q, or Ctrl-C and Ctrl-D, which a raw
// terminal passes on.
func isQuit(key byte) bool {
	const ctrlC, ctrlD = 3, 4
	switch key {
	case 'q', 'Q', ctrlC, ctrlD:
		return true
	}
	return false
}

// handleKey applies the action whose first letter is key, if there is one.
func (d *demo) handleKey(key byte) error {
	for _, a := range actions {
		if key|' ' == a[0] {
			return d.applyAction(a)
		}
	}
	return nil
}

// applyAction applies one action. If it is not possible now, the journal records why; an error
// means a failure of this machine.
func (d *demo) applyAction(a Action) error {
	switch a {
	case Add:
		return d.restartOrAddNode()
	case Stop:
		d.stopYoungest()
	case Kill:
		d.killOldest()
	case Receiver:
		d.setReceiver(!d.down)
	}
	return nil
}

// reconcileNodes starts the remaining initial nodes, and removes the nodes that have exited.
func (d *demo) reconcileNodes() error {
	for d.created < d.cfg.Nodes && d.nodes[0].stage() == "serving" {
		if err := d.addNode(); err != nil {
			return err
		}
	}
	return d.reapNodes()
}

// reapNodes removes the nodes that have exited without undelivered data. The error names any that
// failed.
func (d *demo) reapNodes() error {
	var errs []error
	d.nodes = slices.DeleteFunc(d.nodes, func(n *node) bool {
		if n.isRunning() || !n.gone.IsZero() {
			return false
		}

		if n.leaving && n.log.hasBacklog() {
			n.gone = time.Now()
			d.stops = append(d.stops, nodeExit{n.name, n.gone})
			d.journal.addEvent(n.name, "has left; undelivered data is on its disk")
			return false
		}

		errs = append(errs, n.exitError())
		d.journal.addEvent(n.name, "has left; its process has ended")
		return true
	})
	return errors.Join(errs...)
}

// restartOrAddNode restarts the first node that exited with data on its disk, or else adds a new
// one.
func (d *demo) restartOrAddNode() error {
	for _, n := range d.nodes {
		if !n.gone.IsZero() {
			d.journal.addEvent(n.name, "is started again, with the data on its disk")
			if err := d.lines.startWriter(n.name, n.inputLogPath()); err != nil {
				return err
			}
			return n.start(d.cfg.Divvy, d.config, d.listPeerAddrs(), d.journal)
		}
	}

	if len(d.nodes) == maxNodes {
		d.journal.addEvent("", fmt.Sprintf("not added: a demo has at most %d nodes", maxNodes))
		return nil
	}
	return d.addNode()
}

// addNode starts a new node.
func (d *demo) addNode() error {
	n, err := newNode(fmt.Sprintf("node%d", d.created+1), d.dir)
	if err != nil {
		return err
	}

	if err := d.lines.startWriter(n.name, n.inputLogPath()); err != nil {
		return err
	}
	if err := n.start(d.cfg.Divvy, d.config, d.listPeerAddrs(), d.journal); err != nil {
		return err
	}

	d.created++
	d.nodes = append(d.nodes, n)
	d.journal.addEvent(n.name, "is started")
	return nil
}

// listPeerAddrs returns the addresses of the running nodes.
func (d *demo) listPeerAddrs() []string {
	var addrs []string
	for _, n := range d.nodes {
		if n.isRunning() {
			addrs = append(addrs, n.addr)
		}
	}
	return addrs
}

// stopYoungest stops the node that was added last, unless it is the only one.
func (d *demo) stopYoungest() {
	active := d.listActiveNodes()
	if len(active) < 2 {
		d.journal.addEvent("", "not stopped: the last node stays")
		return
	}

	n := active[len(active)-1]
	d.journal.addEvent(n.name, "is asked to stop")
	d.lines.stopWriter(n.name)
	n.stop()
}

// killOldest kills the node that was added first, unless no other one serves.
func (d *demo) killOldest() {
	serving := slices.DeleteFunc(d.listActiveNodes(), func(n *node) bool { return n.stage() != "serving" })
	if len(serving) < 2 {
		d.journal.addEvent("", "not killed: no other node serves that could take over")
		return
	}

	n := serving[0]
	n.kill()
	d.kills = append(d.kills, nodeExit{n.name, n.gone})
	d.journal.addEvent(n.name, "is killed (kill -9), without notice to its peers")
}

// listActiveNodes returns the nodes that are running and not stopping.
func (d *demo) listActiveNodes() []*node {
	return slices.DeleteFunc(slices.Clone(d.nodes), func(n *node) bool { return !n.isActive() })
}

// setReceiver takes the receiver down, or brings it back.
func (d *demo) setReceiver(down bool) {
	if down == d.down {
		return
	}

	var fault testbed.Fault
	text := "the receiver is back, and accepts the queued data"
	if down {
		fault.Status = http.StatusServiceUnavailable
		text = "the receiver is down; samples and lines wait on the nodes' disks"
	}

	d.bed.Receiver.SetFault(fault)
	d.lines.setDown(down)
	d.down = down
	d.journal.addEvent("", text)
}

// errAborted means that the user quit before the results were complete.
var errAborted = errors.New("ended before the nodes had delivered their queued data")

// close brings the receiver back and lets all nodes drain their queues and leave. The counts remain
// available. The receiver comes back first, because data still on disk would otherwise count as
// lost. A second quit key skips the wait.
func (d *demo) close(screen display, keys <-chan byte) error {
	d.slotCutoff = time.Now()
	d.setReceiver(false)
	d.journal.addEvent("", "stopping: the nodes drain their queues; press q again to quit now")

	if !d.finishLogs(keys) {
		return errAborted
	}
	for _, n := range d.listActiveNodes() {
		n.stop()
	}

	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	timeout := time.NewTimer(closeTimeout)
	defer timeout.Stop()

	for _, n := range d.nodes {
		for n.isRunning() {
			select {
			case <-n.exited:
			case <-ticker.C:
				screen.show(d.collectState())
			case key := <-keys:
				if isQuit(key) {
					return errAborted
				}
			case <-timeout.C:
				return fmt.Errorf("%s has not stopped within %s", n.name, closeTimeout)
			}
		}
	}

	d.closed = true
	err := d.reapNodes()
	screen.show(d.collectState())
	return err
}

// finishLogs stops the log writers and waits until the nodes have read their files, because a
// stopping node leaves unread lines for its next start. It returns false if the user quits.
func (d *demo) finishLogs(keys <-chan byte) bool {
	d.lines.stopWriters()

	ticker := time.NewTicker(lineInterval)
	defer ticker.Stop()
	end := time.Now().Add(catchUpTimeout)
	for time.Now().Before(end) {
		if !d.hasUnreadLines() {
			return true
		}

		select {
		case <-ticker.C:
		case key := <-keys:
			if isQuit(key) {
				return false
			}
		}
	}
	return true
}

// hasUnreadLines reports whether an active node has not read its whole log.
func (d *demo) hasUnreadLines() bool {
	for i, s := range d.pollNodes() {
		if d.nodes[i].isActive() && s.read < d.lines.writtenBytes(s.name) {
			return true
		}
	}
	return false
}

// abort kills the remaining nodes and releases all resources.
func (d *demo) abort() {
	for _, n := range d.nodes {
		if n.isRunning() {
			n.kill()
		}
	}

	d.client.CloseIdleConnections()
	d.lines.close()
	// The demo is over, so an error does not matter.
	_ = d.bed.Close()
}
