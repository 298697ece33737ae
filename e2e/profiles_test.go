package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/pprof/profile"

	"github.com/divvy-collector/divvy/testkit/receivers/pyroscope"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

const (
	profiledCount      = 20
	profileInterval    = 3 * time.Second
	cpuProfileDuration = 2 * time.Second
)

// A profiledProcess is a running e2e/profiled.
type profiledProcess struct {
	name, addr string
	initial    profiledState // at the start of the measurement
}

// profiledState has the totals that the process reports.
type profiledState struct {
	Memory   []struct{ TimeNanos, Bytes int64 }
	CPUNanos int64
}

func (p *profiledProcess) fetchState(t *testing.T) (s profiledState) {
	t.Helper()
	resp, err := (&http.Client{Transport: directTransport, Timeout: 30 * time.Second}).Get("http://" + p.addr + "/state")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(&s); err != nil {
		t.Fatal(err)
	}
	return s
}

// runProfiled builds and starts the processes, and ends them with the test.
func (c *cluster) runProfiled() (list []*profiledProcess) {
	c.t.Helper()
	program := buildProgram(c.t, profiledProgram)
	for i := range profiledCount {
		p := &profiledProcess{name: fmt.Sprintf("p%02d", i), addr: fmt.Sprintf("%s:%d", c.host, 29200+i)}
		cmd := exec.Command(program, p.addr)
		if err := cmd.Start(); err != nil {
			c.t.Fatal(err)
		}
		c.t.Cleanup(func() {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		})
		list = append(list, p)
	}
	return list
}

// configureProfiles configures the node to scrape profiles of the processes and push them to port
// 24040, with its name as a label.
func (c *cluster) configureProfiles(node string, list []*profiledProcess) {
	c.t.Helper()
	var b strings.Builder
	b.WriteString("pyroscope.scrape \"fleet\" {\n  targets = [\n")
	for _, p := range list {
		fmt.Fprintf(&b, "    {\"__address__\" = %q, \"service_name\" = %q},\n", p.addr, p.name)
	}
	fmt.Fprintf(&b, "  ]\n  scrape_interval = %q\n  delta_profiling_duration = %q\n  scrape_timeout = \"2s\"\n", profileInterval, cpuProfileDuration)
	b.WriteString(`  clustering {
    enabled = true
  }
  profiling_config {
    profile.goroutine {
      enabled = false
    }
    profile.block {
      enabled = false
    }
    profile.mutex {
      enabled = false
    }
  }
  forward_to = [pyroscope.write.server.receiver]
}

pyroscope.write "server" {
  external_labels = {"node" = sys.env("NODE")}
`)
	fmt.Fprintf(&b, "  endpoint {\n    url = \"http://%s:24040\"\n  }\n}\n", c.host)
	c.node(node).configure(b.String())
}

// A profileSummary is the period and total value of one profile. Only CPU profiles set from.
type profileSummary struct {
	from, to time.Time
	value    int64
	node     string
}

// summariseProfiles returns the pushed profiles by process and type, in time order. Duplicates with
// the same ID count once.
func summariseProfiles(t *testing.T, pushes []pyroscope.Push) map[string][]profileSummary {
	t.Helper()
	out, seen := map[string][]profileSummary{}, map[string]bool{}
	for _, push := range pushes {
		if seen[push.ID] {
			continue
		}
		seen[push.ID] = true
		p, err := profile.ParseData(push.Raw)
		if err != nil {
			t.Fatalf("%s: %v", push.Labels, err)
		}
		s := profileSummary{to: time.Unix(0, p.TimeNanos), node: push.Labels.Get("node")}
		name := push.Labels.Get("__name__")
		switch name {
		case "memory":
			s.value = sumValues(p, "alloc_space", "main.allocate")
		case "process_cpu":
			s.from, s.to = s.to, s.to.Add(time.Duration(p.DurationNanos))
			s.value = sumValues(p, "cpu", "")
		default:
			t.Fatalf("a profile of type %q", name)
		}
		key := push.Labels.Get("service_name") + " " + name
		out[key] = append(out[key], s)
	}
	for _, list := range out {
		slices.SortFunc(list, func(a, b profileSummary) int { return a.to.Compare(b.to) })
	}
	return out
}

// sumValues sums one sample type over the samples whose leaf is function, or over all samples if
// function is empty.
func sumValues(p *profile.Profile, kind, function string) (sum int64) {
	i := slices.IndexFunc(p.SampleType, func(t *profile.ValueType) bool { return t.Type == kind })
	for _, s := range p.Sample {
		if function == "" || s.Location[0].Line[0].Function.Name == function {
			sum += s.Value[i]
		}
	}
	return sum
}

// The profiles count each allocated byte once, regardless of the scraping node. A join, a leave and
// a restart lose no allocations, and kill -9 causes at most one gap. No CPU time is counted twice
// either.
func TestProfilesAddUpDuringMembershipChanges(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	server := pyroscope.New()
	listener, err := testbed.Serve(c.host+":24040", 0, server)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	list := c.runProfiled()
	for _, name := range []string{"a", "b", "c"} {
		c.configureProfiles(name, list)
	}
	c.start("a")
	c.start("a", "b")
	c.wait(profileInterval)
	for _, p := range list {
		p.initial = p.fetchState(t)
	}
	start := time.Now()
	c.start("a", "b", "c")
	c.wait(2 * profileInterval)
	c.node("b").stop()
	c.wait(profileInterval + time.Second)
	died := c.node("a").kill()
	c.wait(profileInterval + 5*time.Second)
	c.node("a").start() // delivers its queue
	c.wait(profileInterval + time.Second)
	for _, name := range []string{"a", "c"} {
		c.node(name).stop() // drains its queue
	}
	ended, pushes := time.Now(), server.Pushes()
	states := map[*profiledProcess]profiledState{}
	for _, p := range list {
		states[p] = p.fetchState(t)
	}

	got := summariseProfiles(t, pushes)
	all := cpuCount{start: start, died: died}
	used := int64(0)
	for _, p := range list {
		state := states[p]
		c.checkMemory(p, state, got[p.name+" memory"], died)
		c.checkCPU(p, got[p.name+" process_cpu"], &all)
		used += state.CPUNanos - p.initial.CPUNanos
	}
	share := float64(all.duration) / float64(ended.Sub(start)*profiledCount)
	expect := time.Duration(float64(used) * share)
	t.Logf("%d pushes; %d CPU profiles, %d slots without, cover %.0f %% of the time and count %s of about %s",
		len(pushes), all.profiles, all.missed, 100*share, all.counted, expect)
	if off := float64(all.counted)/float64(expect) - 1; off < -0.3 || off > 0.3 {
		t.Errorf("CPU profiles count %s; the processes used about %s", all.counted, expect)
	}
	if all.missed > all.profiles/20 {
		t.Errorf("%d slots are without a CPU profile; %d have one", all.missed, all.profiles)
	}
}

// checkMemory checks that each delta is the difference between two served profiles, and starts
// where the previous one ended, except for the gap after kill -9.
func (c *cluster) checkMemory(p *profiledProcess, state profiledState, list []profileSummary, died time.Time) {
	c.t.Helper()
	at := map[int64]int{} // index into state.Memory, by time
	for i, served := range state.Memory {
		at[served.TimeNanos] = i
	}
	last, gaps := -1, 0
	for _, s := range list {
		end, known := at[s.to.UnixNano()]
		if !known {
			c.t.Fatalf("%s: a profile of %s, when the process served none", p.name, s.to)
		}
		start := end - 1
		for start >= 0 && state.Memory[end].Bytes-state.Memory[start].Bytes < s.value {
			start--
		}
		if start < 0 || state.Memory[end].Bytes-state.Memory[start].Bytes != s.value {
			c.t.Errorf("%s: a delta of %d bytes by %s, which matches no served profiles", p.name, s.value, s.node)
			continue
		}
		switch from := time.Unix(0, state.Memory[start].TimeNanos); {
		case last >= 0 && start < last:
			c.t.Errorf("%s: allocations from %s are counted twice, by %s", p.name, from, s.node)
		case last >= 0 && start > last:
			gap := time.Unix(0, state.Memory[last].TimeNanos)
			gaps++
			if gap.After(died) || from.Before(died) || from.Sub(gap) > 2*profileInterval+5*time.Second {
				c.t.Errorf("%s: a gap from %s to %s; the node died at %s", p.name, gap, from, died)
			}
		}
		last = end
	}
	if len(list) < 5 || gaps > 1 {
		c.t.Errorf("%s: %d deltas, %d gaps", p.name, len(list), gaps)
	}
	if n := len(state.Memory); last >= 0 && n-last > 2 {
		c.t.Errorf("%s: the last %d served profiles were not counted", p.name, n-last-1)
	}
}

// A cpuCount sums the CPU profiles since start.
type cpuCount struct {
	start, died       time.Time
	profiles, missed  int // missed: slots that a machine under load left out
	duration, counted time.Duration
}

// checkCPU checks that CPU profiles do not overlap and that no gap exceeds an interval, a profile's
// duration and five seconds. It adds the profiles to all.
func (c *cluster) checkCPU(p *profiledProcess, list []profileSummary, all *cpuCount) {
	c.t.Helper()
	for i, s := range list {
		if s.from.After(all.start) {
			all.profiles++
			all.counted += time.Duration(s.value)
			all.duration += s.to.Sub(s.from)
		}
		if i == 0 {
			continue
		}
		before := list[i-1]
		gap := s.from.Sub(before.to)
		crossed := before.to.Before(all.died.Add(time.Second)) && s.to.After(all.died)
		switch {
		case gap < 0:
			c.t.Errorf("%s: the CPU is counted twice from %s, by %s and %s", p.name, s.from, before.node, s.node)
		case gap > profileInterval+cpuProfileDuration+5*time.Second:
			c.t.Errorf("%s: no CPU profile from %s to %s, by %s and %s", p.name, before.to, s.from, before.node, s.node)
		case !crossed && gap > profileInterval:
			all.missed++
		}
	}
}
