// Package process finds the processes of this machine, with the container that each one
// runs in. In a container it sees the processes of its own PID namespace.
//
// Kernel threads and processes that exit while being read are skipped silently. Processes that
// cannot be read for lack of permission are skipped too, and their number is logged.
package process

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"os/user"
	"path"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/model"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

// Config configures a discoverer and selects the labels of its targets.
type Config struct {
	Root  string             // "": /proc
	Every time.Duration      // refresh interval
	Join  []telemetry.Target // targets whose labels are added to the processes of the same container

	Dir, Executable, CommandLine, User, UID, Container, CGroup bool
}

// Name returns the name of the mechanism.
func (*Config) Name() string { return "process" }

// NewDiscovererMetrics returns an empty set of metrics.
func (*Config) NewDiscovererMetrics(prometheus.Registerer, sd.RefreshMetricsInstantiator) sd.DiscovererMetrics {
	return noMetrics{}
}

type noMetrics struct{}

func (noMetrics) Register() error { return nil }
func (noMetrics) Unregister()     {}

// NewDiscoverer returns a discoverer without reading any process.
func (c *Config) NewDiscoverer(opts sd.DiscovererOptions) (sd.Discoverer, error) {
	f := &procDiscoverer{conf: *c, log: opts.Logger, usernames: map[uint32]string{}}
	if f.conf.Root == "" {
		f.conf.Root = "/proc"
	}
	return f, nil
}

// A procDiscoverer lists processes. Only Run accesses its fields.
type procDiscoverer struct {
	conf      Config
	log       *slog.Logger
	usernames map[uint32]string // by UID
	denied    int               // number of permission errors in the last scan
}

// Run sends all processes periodically until ctx is done.
func (d *procDiscoverer) Run(ctx context.Context, up chan<- []*targetgroup.Group) {
	tick := time.NewTicker(d.conf.Every)
	defer tick.Stop()

	for {
		list, err := d.listTargets()
		if err != nil {
			d.log.Error("cannot list processes", "err", err)
		} else {
			select {
			case up <- []*targetgroup.Group{{Source: "process", Targets: list}}:
			case <-ctx.Done():
				return
			}
		}

		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// listTargets returns the processes, followed by the targets of Config.Join.
func (d *procDiscoverer) listTargets() (list []model.LabelSet, err error) {
	entries, err := os.ReadDir(d.conf.Root)
	if err != nil {
		return nil, err
	}

	containers := map[string][]model.LabelSet{}
	for _, t := range d.conf.Join {
		set := toLabelSet(t)
		if id := findContainerID(set); id != "" {
			containers[id] = append(containers[id], set)
		}
	}

	denied := 0
	for _, e := range entries {
		if _, err := strconv.Atoi(e.Name()); err != nil {
			continue
		}

		p, err := d.readProcess(e.Name())
		switch {
		case errors.Is(err, fs.ErrPermission):
			denied++
			continue
		case err != nil:
			continue
		}

		joined := containers[string(p[labelContainer])]
		if len(joined) == 0 {
			list = append(list, p)
		}
		for _, c := range joined {
			list = append(list, c.Merge(p))
		}
	}

	if denied != d.denied && denied > 0 {
		d.log.Warn("some processes are left out: this user may not read them", "processes", denied)
	}
	d.denied = denied

	for _, t := range d.conf.Join {
		list = append(list, toLabelSet(t))
	}
	return list, nil
}

const (
	labelPID       = "__process_pid__"
	labelContainer = "__container_id__"
	labelPrefix    = model.MetaLabelPrefix + "process_"
)

// readProcess returns the non-empty labels of a process.
func (d *procDiscoverer) readProcess(pid string) (model.LabelSet, error) {
	dir := path.Join(d.conf.Root, pid)
	set := model.LabelSet{labelPID: model.LabelValue(pid)}
	put := func(enabled bool, name, value string) {
		if enabled && value != "" {
			set[model.LabelName(name)] = model.LabelValue(telemetry.Text(value))
		}
	}

	// Only the owner of a process may read its links.
	for link, isEnabled := range map[string]bool{"exe": d.conf.Executable, "cwd": d.conf.Dir} {
		if !isEnabled {
			continue
		}
		target, err := os.Readlink(path.Join(dir, link))
		if err != nil {
			return nil, err
		}
		put(true, labelPrefix+link, target)
	}

	line, err := os.ReadFile(path.Join(dir, "cmdline"))
	if err != nil {
		return nil, err
	}
	isKernelThread := len(line) == 0 && !d.conf.Executable // it has no exe either
	if isKernelThread {
		return nil, fs.ErrNotExist
	}
	put(d.conf.CommandLine, labelPrefix+"commandline", strings.TrimSpace(strings.ReplaceAll(string(line), "\x00", " ")))

	if info, err := os.Stat(dir); err == nil {
		if st, ok := info.Sys().(*syscall.Stat_t); ok {
			put(d.conf.UID, labelPrefix+"uid", strconv.Itoa(int(st.Uid)))
			put(d.conf.User, labelPrefix+"username", d.lookupUsername(st.Uid))
		}
	}

	cgroup, err := os.ReadFile(path.Join(dir, "cgroup"))
	if err != nil {
		return nil, err
	}
	id, cgroupPath := parseCgroup(string(cgroup))
	put(d.conf.Container, labelContainer, id)
	put(d.conf.CGroup, labelPrefix+"cgroup_path", cgroupPath)
	return set, nil
}

// lookupUsername returns the name of a user, or "" if it is unknown.
func (d *procDiscoverer) lookupUsername(uid uint32) string {
	name, known := d.usernames[uid]
	if !known {
		if u, err := user.LookupId(strconv.Itoa(int(uid))); err == nil {
			name = u.Username
		}
		d.usernames[uid] = name
	}
	return name
}

var containerIDPattern = regexp.MustCompile(`(?:^|[^0-9a-f])([0-9a-f]{64})(?:\.scope)?$`)

// parseCgroup returns the container ID and the cgroup path from the content of /proc/PID/cgroup. It
// uses the first cgroup with a container ID, or else the last one.
func parseCgroup(file string) (id, cgroupPath string) {
	for line := range strings.Lines(file) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) < 3 {
			continue
		}

		cgroupPath = parts[2]
		if m := containerIDPattern.FindStringSubmatch(cgroupPath); m != nil {
			return m[1], cgroupPath
		}
	}
	return "", cgroupPath
}

// findContainerID returns the container ID of a target from another discovery mechanism, or "".
func findContainerID(set model.LabelSet) string {
	names := []model.LabelName{labelContainer, "__meta_kubernetes_pod_container_id", "__meta_docker_container_id"}
	for _, name := range names {
		if id := string(set[name]); id != "" {
			return id[strings.LastIndexByte(id, '/')+1:] // containerd://ID
		}
	}
	return ""
}

func toLabelSet(t telemetry.Target) model.LabelSet {
	set := model.LabelSet{}
	t.Range(func(l labels.Label) { set[model.LabelName(l.Name)] = model.LabelValue(l.Value) })
	return set
}
