// Package process exports metrics for groups of processes on this machine. It uses
// process-exporter's code to read and group the processes.
//
// The collector of process-exporter is not used: it cannot be stopped, and it crashes the program
// on a name that is not valid UTF-8. Such names arise easily, because the kernel truncates thread
// names to 15 bytes.
//
// Invariant: the counters of a group never decrease, because they include processes that have
// exited.
package process

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"

	common "github.com/ncabatoff/process-exporter"
	"github.com/ncabatoff/process-exporter/config"
	"github.com/ncabatoff/process-exporter/proc"
	"github.com/prometheus/client_golang/prometheus"
)

// Settings select the processes and their metrics.
type Settings struct {
	ProcFS            string // where proc is mounted
	Groups            config.MatcherRules
	Children          bool // include children in their parent's group, unless they match another
	Threads           bool
	Smaps             bool // also read proportional memory, which is slow
	Recheck           bool // match again at each scrape: names may change
	RemoveEmptyGroups bool
}

// A Collector collects process metrics. It is safe for concurrent use.
type Collector struct {
	settings Settings
	log      *slog.Logger
	namer    common.MatchNamer

	mu      sync.Mutex
	fs      *proc.FS // nil: not opened yet
	grouper *proc.Grouper
	errors  struct{ scrape, read, partial int }
}

// New returns a Collector. It does not read procfs.
func New(s Settings, log *slog.Logger) (*Collector, error) {
	c, err := s.Groups.ToConfig()
	if err != nil {
		return nil, err
	}
	namer := utf8Namer{c.MatchNamers}
	return &Collector{settings: s, log: log, namer: namer,
		grouper: proc.NewGrouper(namer, s.Children, s.Threads, s.Recheck, 0, false, s.RemoveEmptyGroups)}, nil
}

// A utf8Namer makes group names valid label values.
type utf8Namer struct{ common.MatchNamer }

func (n utf8Namer) MatchAndName(a common.ProcAttributes) (bool, string) {
	matches, name := n.MatchNamer.MatchAndName(a)
	return matches, toValidUTF8(name)
}

func toValidUTF8(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

// Begin reads the baseline of the counters. Otherwise they start at the first scrape.
func (c *Collector) Begin() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, err := c.readLocked(); err != nil {
		c.log.Error("cannot read process statistics", "err", err)
	}
}

// Describe sends no descriptors, because the names depend on the settings.
func (c *Collector) Describe(chan<- *prometheus.Desc) {}

// Collect reads all processes and sends the metrics of their groups.
func (c *Collector) Collect(ch chan<- prometheus.Metric) {
	c.mu.Lock()
	defer c.mu.Unlock()

	groups, err := c.readLocked()
	if err != nil {
		c.errors.scrape++
		c.log.Error("cannot read process statistics", "err", err)
	}
	for name, g := range groups {
		c.collectGroup(ch, name, &g)
	}

	for name, m := range map[string]struct {
		help  string
		value int
	}{
		"errors":          {"general scrape errors: no proc metrics collected during a cycle", c.errors.scrape},
		"procread_errors": {"incremented each time a proc's metrics collection fails", c.errors.read},
		"partial_errors":  {"incremented each time a tracked proc's metrics collection fails partially, e.g. unreadable I/O stats", c.errors.partial},
	} {
		ch <- prometheus.MustNewConstMetric(prometheus.NewDesc("namedprocess_scrape_"+name, m.help, nil, nil), counter, float64(m.value))
	}
}

func (c *Collector) readLocked() (proc.GroupByName, error) {
	if c.fs == nil {
		fs, err := proc.NewFS(c.settings.ProcFS, false)
		if err != nil {
			return nil, fmt.Errorf("open %s: %w", c.settings.ProcFS, err)
		}
		fs.GatherSMaps = c.settings.Smaps
		c.fs = fs
	}

	errorCounts, groups, err := c.grouper.Update(c.fs.AllProcs())
	c.errors.read += errorCounts.Read
	c.errors.partial += errorCounts.Partial
	return groups, err
}

// collectGroup sends the metrics of one group and its threads.
func (c *Collector) collectGroup(ch chan<- prometheus.Metric, name string, g *proc.Group) {
	labels := []string{"groupname"}
	values := []string{name}
	sendMetrics(ch, groupMetrics, g, labels, values)
	if c.settings.Smaps {
		sendMetrics(ch, smapsMetrics, g, labels, values)
	}

	waiting := prometheus.NewDesc("namedprocess_namegroup_threads_wchan",
		"Number of threads in this group waiting on each wchan", []string{"groupname", "wchan"}, nil)
	for wchan, n := range g.Wchans {
		ch <- prometheus.MustNewConstMetric(waiting, gauge, float64(n), name, toValidUTF8(wchan))
	}

	if !c.settings.Threads {
		return
	}

	threads := map[string]proc.Threads{} // truncated names may be equal after toValidUTF8
	for _, t := range g.Threads {
		all := threads[toValidUTF8(t.Name)]
		all.NumThreads += t.NumThreads
		all.Counts.Add(proc.Delta(t.Counts))
		threads[toValidUTF8(t.Name)] = all
	}

	for thread, t := range threads {
		sendMetrics(ch, threadMetrics, &t, []string{"groupname", "threadname"}, []string{name, thread})
	}
}
