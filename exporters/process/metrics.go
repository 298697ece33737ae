package process

import (
	"github.com/ncabatoff/process-exporter/proc"
	"github.com/prometheus/client_golang/prometheus"
)

// A metricSpec describes a series that is exported for each T: a group, or its threads of one name.
// Specs with the same name differ in one label.
type metricSpec[T any] struct {
	name, help string
	kind       prometheus.ValueType
	label      [2]string // name and value; empty: none
	value      func(*T) float64
}

const (
	gauge   = prometheus.GaugeValue
	counter = prometheus.CounterValue
)

var groupMetrics = []metricSpec[proc.Group]{
	{"num_procs", "number of processes in this group", gauge, noLabel, func(g *proc.Group) float64 { return float64(g.Procs) }},
	{"memory_bytes", memoryHelp, gauge, memoryLabel("resident"), func(g *proc.Group) float64 { return float64(g.ResidentBytes) }},
	{"memory_bytes", memoryHelp, gauge, memoryLabel("virtual"), func(g *proc.Group) float64 { return float64(g.VirtualBytes) }},
	{"memory_bytes", memoryHelp, gauge, memoryLabel("swapped"), func(g *proc.Group) float64 { return float64(g.VmSwapBytes) }},
	{"oldest_start_time_seconds", "start time in seconds since 1970/01/01 of oldest process in group", gauge, noLabel,
		func(g *proc.Group) float64 { return float64(g.OldestStartTime.Unix()) }},
	{"open_filedesc", "number of open file descriptors for this group", gauge, noLabel, func(g *proc.Group) float64 { return float64(g.OpenFDs) }},
	{"worst_fd_ratio", "the worst (closest to 1) ratio between open fds and max fds among all procs in this group", gauge, noLabel,
		func(g *proc.Group) float64 { return g.WorstFDratio }},
	{"cpu_seconds_total", "Cpu user usage in seconds", counter, modeLabel("user"), func(g *proc.Group) float64 { return g.CPUUserTime }},
	{"cpu_seconds_total", "Cpu user usage in seconds", counter, modeLabel("system"), func(g *proc.Group) float64 { return g.CPUSystemTime }},
	{"read_bytes_total", "number of bytes read by this group", counter, noLabel, func(g *proc.Group) float64 { return float64(g.ReadBytes) }},
	{"write_bytes_total", "number of bytes written by this group", counter, noLabel, func(g *proc.Group) float64 { return float64(g.WriteBytes) }},
	{"major_page_faults_total", "Major page faults", counter, noLabel, func(g *proc.Group) float64 { return float64(g.MajorPageFaults) }},
	{"minor_page_faults_total", "Minor page faults", counter, noLabel, func(g *proc.Group) float64 { return float64(g.MinorPageFaults) }},
	{"context_switches_total", "Context switches", counter, switchLabel("voluntary"), func(g *proc.Group) float64 { return float64(g.CtxSwitchVoluntary) }},
	{"context_switches_total", "Context switches", counter, switchLabel("nonvoluntary"), func(g *proc.Group) float64 { return float64(g.CtxSwitchNonvoluntary) }},
	{"num_threads", "Number of threads", gauge, noLabel, func(g *proc.Group) float64 { return float64(g.NumThreads) }},
	{"states", statesHelp, gauge, stateLabel("Running"), func(g *proc.Group) float64 { return float64(g.Running) }},
	{"states", statesHelp, gauge, stateLabel("Sleeping"), func(g *proc.Group) float64 { return float64(g.Sleeping) }},
	{"states", statesHelp, gauge, stateLabel("Waiting"), func(g *proc.Group) float64 { return float64(g.Waiting) }},
	{"states", statesHelp, gauge, stateLabel("Zombie"), func(g *proc.Group) float64 { return float64(g.Zombie) }},
	{"states", statesHelp, gauge, stateLabel("Other"), func(g *proc.Group) float64 { return float64(g.Other) }},
}

// smapsMetrics are exported if Settings.Smaps is set.
var smapsMetrics = []metricSpec[proc.Group]{
	{"memory_bytes", memoryHelp, gauge, memoryLabel("proportionalResident"), func(g *proc.Group) float64 { return float64(g.ProportionalBytes) }},
	{"memory_bytes", memoryHelp, gauge, memoryLabel("proportionalSwapped"), func(g *proc.Group) float64 { return float64(g.ProportionalSwapBytes) }},
}

var threadMetrics = []metricSpec[proc.Threads]{
	{"thread_count", "Number of threads in this group with same threadname", gauge, noLabel, func(t *proc.Threads) float64 { return float64(t.NumThreads) }},
	{"thread_cpu_seconds_total", "Cpu user/system usage in seconds", counter, modeLabel("user"), func(t *proc.Threads) float64 { return t.CPUUserTime }},
	{"thread_cpu_seconds_total", "Cpu user/system usage in seconds", counter, modeLabel("system"), func(t *proc.Threads) float64 { return t.CPUSystemTime }},
	{"thread_io_bytes_total", "number of bytes read/written by these threads", counter, ioLabel("read"), func(t *proc.Threads) float64 { return float64(t.ReadBytes) }},
	{"thread_io_bytes_total", "number of bytes read/written by these threads", counter, ioLabel("write"), func(t *proc.Threads) float64 { return float64(t.WriteBytes) }},
	{"thread_major_page_faults_total", "Major page faults for these threads", counter, noLabel, func(t *proc.Threads) float64 { return float64(t.MajorPageFaults) }},
	{"thread_minor_page_faults_total", "Minor page faults for these threads", counter, noLabel, func(t *proc.Threads) float64 { return float64(t.MinorPageFaults) }},
	{"thread_context_switches_total", "Context switches for these threads", counter, switchLabel("voluntary"),
		func(t *proc.Threads) float64 { return float64(t.CtxSwitchVoluntary) }},
	{"thread_context_switches_total", "Context switches for these threads", counter, switchLabel("nonvoluntary"),
		func(t *proc.Threads) float64 { return float64(t.CtxSwitchNonvoluntary) }},
}

const (
	memoryHelp = "number of bytes of memory in use"
	statesHelp = "Number of processes in states Running, Sleeping, Waiting, Zombie, or Other"
)

var noLabel [2]string

func memoryLabel(v string) [2]string { return [2]string{"memtype", v} }
func modeLabel(v string) [2]string   { return [2]string{"mode", v} }
func switchLabel(v string) [2]string { return [2]string{"ctxswitchtype", v} }
func stateLabel(v string) [2]string  { return [2]string{"state", v} }
func ioLabel(v string) [2]string     { return [2]string{"iomode", v} }

// sendMetrics sends the listed metrics of x with the given labels.
func sendMetrics[T any](ch chan<- prometheus.Metric, list []metricSpec[T], x *T, labels, values []string) {
	for _, m := range list {
		names := labels[:len(labels):len(labels)]
		texts := values[:len(values):len(values)]
		if m.label != noLabel {
			names = append(names, m.label[0])
			texts = append(texts, m.label[1])
		}
		desc := prometheus.NewDesc("namedprocess_namegroup_"+m.name, m.help, names, nil)
		ch <- prometheus.MustNewConstMetric(desc, m.kind, m.value(x), texts...)
	}
}
