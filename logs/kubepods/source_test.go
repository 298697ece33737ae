package kubepods

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/model/labels"
	"go.uber.org/goleak"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/ownership"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/testkit/kubefake"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A recordingSink stores the lines that it receives.
type recordingSink struct {
	mu    sync.Mutex
	lines []string
}

func (sink *recordingSink) Append(_ context.Context, list []logs.Entry) error {
	sink.mu.Lock()
	defer sink.mu.Unlock()
	for _, e := range list {
		sink.lines = append(sink.lines, string(e.Line))
	}
	return nil
}

// expect waits until the synctest bubble is idle, compares the lines with want, and clears them.
func (sink *recordingSink) expect(t *testing.T, want ...string) {
	t.Helper()
	synctest.Wait()
	sink.mu.Lock()
	defer sink.mu.Unlock()
	if !slices.Equal(sink.lines, want) {
		t.Errorf("got %d lines %q\nwant %d %q", len(sink.lines), sink.lines, len(want), want)
	}
	sink.lines = nil
}

// targetOf returns the target that discovery makes of a container.
func targetOf(c *kubefake.Container, more ...string) telemetry.Target {
	pod, name := c.Pod(), c.Name()
	return labels.FromStrings(append([]string{
		"__meta_kubernetes_namespace", pod.Namespace, "__meta_kubernetes_pod_name", pod.Name,
		"__meta_kubernetes_pod_uid", string(pod.UID), "__meta_kubernetes_pod_container_name", name,
	}, more...)...)
}

// runSource runs a source in a synctest bubble until scenario returns.
func runSource(t *testing.T, scenario func(api *kubefake.Kubelet, s *Source, set Settings, sink *recordingSink)) {
	t.Helper()
	runSourceWithSetup(t, func(*kubefake.Kubelet, vfs.FS) {}, scenario)
}

// runSourceWithSetup is like runSource, but calls setup before it creates the source.
func runSourceWithSetup(t *testing.T, setup func(*kubefake.Kubelet, vfs.FS), scenario func(*kubefake.Kubelet, *Source, Settings, *recordingSink)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		api := kubefake.NewKubelet()
		sink := &recordingSink{}
		disk := vfs.NewMem()
		setup(api, disk)
		set := Settings{API: &rest.Config{Host: "http://api", Transport: api}, Next: sink, View: cell.New(owner.Alone("a"))}
		s, err := New(Config{Settings: set, Self: "a", Disk: disk, Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- s.Run(ctx) }()
		scenario(api, s, set, sink)
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// updateTargets makes s follow the containers of list.
func (s *Source) updateTargets(t *testing.T, set Settings, list ...telemetry.Target) {
	t.Helper()
	set.Targets, _ = Targets(list, "job")
	if err := s.Update(set); err != nil {
		t.Fatal(err)
	}
}

func TestLinesArriveOnceAcrossDisconnects(t *testing.T) {
	runSource(t, func(api *kubefake.Kubelet, s *Source, set Settings, sink *recordingSink) {
		c := api.Add("shop", "web", corev1.RestartPolicyAlways, "app")[0]
		c.Start()
		s.updateTargets(t, set, targetOf(c))
		var want []string
		for i := range 100 {
			c.Write("line %d", i)
			want = append(want, fmt.Sprintf("line %d", i))
			time.Sleep(300 * time.Millisecond)
			if i%7 == 0 {
				api.AbortStreams()
			}
		}
		time.Sleep(5 * time.Second)
		sink.expect(t, want...)
	})
}

// However many logs there are, all are followed soon after the start.
func TestManyLogsAreFollowedSoon(t *testing.T) {
	runSource(t, func(api *kubefake.Kubelet, s *Source, set Settings, sink *recordingSink) {
		n := 2000
		if testenv.IsShort(t) {
			n = 400
		}
		var list []telemetry.Target
		for i := range n {
			c := api.Add("shop", fmt.Sprint("web-", i), corev1.RestartPolicyAlways, "app")[0]
			c.Start()
			c.Write("line")
			list = append(list, targetOf(c))
		}
		s.updateTargets(t, set, list...)
		time.Sleep(20 * time.Second)
		sink.expect(t, slices.Repeat([]string{"line"}, n)...)
	})
}

// numberedLines returns lines from 0 to n-1 as a container writes them.
func numberedLines(n int) (list []string) {
	for i := range n {
		list = append(list, fmt.Sprintf("line %d", i))
	}
	return list
}

// Each line is read once across restarts, crashes and exits.
func TestInstancesOfContainersAreReadToTheirEnd(t *testing.T) {
	runSource(t, func(api *kubefake.Kubelet, s *Source, set Settings, sink *recordingSink) {
		c := api.Add("shop", "web", corev1.RestartPolicyAlways, "app")[0]
		s.updateTargets(t, set, targetOf(c))
		time.Sleep(3 * time.Second)
		n := 0
		write := func(lines int) {
			for range lines {
				c.Write("line %d", n)
				n++
			}
		}
		for i := range 20 {
			c.Start()
			write(3)
			if i%2 == 0 {
				time.Sleep(time.Duration(i) * time.Second)
			}
			write(2)
			if i%3 == 0 {
				api.AbortStreams()
				write(1)
			}
			c.Exit(1)
			if i%5 != 0 {
				c.BackOff()
			}
			time.Sleep(10 * time.Second) // the kubelet's minimum restart backoff
		}
		sink.expect(t, numberedLines(n)...)
	})
}

// A crash loop causes few requests.
func TestCrashLoopCostsLessThanARequestASecond(t *testing.T) {
	runSource(t, func(api *kubefake.Kubelet, s *Source, set Settings, sink *recordingSink) {
		c := api.Add("shop", "web", corev1.RestartPolicyAlways, "app")[0]
		s.updateTargets(t, set, targetOf(c))
		n, began := 0, time.Now()
		for pause := 10 * time.Second; time.Since(began) < 10*time.Minute; pause = min(2*pause, 5*time.Minute) {
			c.Start()
			c.Write("line %d", n)
			time.Sleep(100 * time.Millisecond)
			c.Write("line %d", n+1)
			n += 2
			c.Exit(1)
			c.BackOff()
			time.Sleep(pause)
		}
		requests := api.RequestCount("pods") + api.RequestCount("pods/log")
		t.Logf("%d requests in %s", requests, time.Since(began))
		if limit := int(time.Since(began).Seconds()); requests > limit {
			t.Errorf("%d requests; want at most %d", requests, limit)
		}
		sink.expect(t, numberedLines(n)...)
	})
}

func TestCompletedPodIsReadOnceAndLeftAlone(t *testing.T) {
	runSource(t, func(api *kubefake.Kubelet, s *Source, set Settings, sink *recordingSink) {
		c := api.Add("shop", "job", corev1.RestartPolicyNever, "app")[0]
		c.Start()
		c.Write("line 0")
		c.Put(kubefake.LogRecord{At: time.Now(), Text: "without an end", Partial: true})
		c.Exit(0)
		s.updateTargets(t, set, targetOf(c))
		time.Sleep(20 * time.Second)
		sink.expect(t, "line 0", "without an end")
		requests := api.RequestCount("pods") + api.RequestCount("pods/log")
		time.Sleep(time.Hour)
		if more := api.RequestCount("pods") + api.RequestCount("pods/log") - requests; more > 0 {
			t.Errorf("%d requests in an hour", more)
		}
		sink.expect(t)
	})
}

// The pod is deleted at various times around the requests that confirm its last line.
func TestUnterminatedLineOfDeletedPodArrivesOnce(t *testing.T) {
	for _, delay := range []time.Duration{0, 100 * time.Millisecond, time.Second, time.Minute} {
		runSource(t, func(api *kubefake.Kubelet, s *Source, set Settings, sink *recordingSink) {
			c := api.Add("shop", "job", corev1.RestartPolicyNever, "app")[0]
			c.Start()
			c.Write("line 0")
			s.updateTargets(t, set, targetOf(c))
			time.Sleep(time.Second)

			c.Put(kubefake.LogRecord{At: time.Now(), Text: "without an end", Partial: true})
			c.Exit(0)
			time.Sleep(delay)
			api.Remove("shop", "job")

			time.Sleep(20 * time.Second)
			sink.expect(t, "line 0", "without an end")
		})
	}
}

// A kubelet error in the response body is reported as a problem, and the available lines are still
// read.
func TestKubeletErrorsAreNotForwarded(t *testing.T) {
	runSource(t, func(api *kubefake.Kubelet, s *Source, set Settings, sink *recordingSink) {
		c := api.Add("shop", "web", corev1.RestartPolicyAlways, "app")[0]
		c.Start()
		c.Write("line 0")
		api.Fail("failed to create fsnotify watcher: too many open files")
		s.updateTargets(t, set, targetOf(c))
		time.Sleep(5 * time.Second)
		if got := s.Statuses()[0].Problem; !strings.Contains(got, "raise fs.inotify.max_user_instances") {
			t.Errorf("the problem is %q", got)
		}
		c.Write("line 1")
		time.Sleep(15 * time.Second)
		sink.expect(t, "line 0", "line 1")
		api.Fail("")
		time.Sleep(30 * time.Second)
		c.Write("line 2")
		sink.expect(t, "line 2")
		if got := s.Statuses()[0].Problem; got != "" {
			t.Errorf("the problem is still %q", got)
		}
	})
}

// A kubelet that misses a rotation silently keeps following the old file.
func TestMissedRotationIsFound(t *testing.T) {
	runSource(t, func(api *kubefake.Kubelet, s *Source, set Settings, sink *recordingSink) {
		c := api.Add("shop", "web", corev1.RestartPolicyAlways, "app")[0]
		c.Start()
		for i := range 10 {
			c.Write("line %d", i)
		}
		s.updateTargets(t, set, targetOf(c))
		time.Sleep(time.Second)
		api.MissRotation(true)
		c.Rotate()
		for i := 10; i < 20; i++ {
			c.Write("line %d", i)
		}
		time.Sleep(30 * time.Second)
		sink.expect(t, numberedLines(20)...)
	})
}

// A slowSink takes 10 ms per line.
type slowSink struct{ *recordingSink }

func (s slowSink) Append(ctx context.Context, list []logs.Entry) error {
	time.Sleep(time.Duration(len(list)) * 10 * time.Millisecond)
	return s.recordingSink.Append(ctx, list)
}

// A missed rotation is also detected while a long backlog is being read.
func TestMissedRotationIsFoundBehindABacklog(t *testing.T) {
	runSource(t, func(api *kubefake.Kubelet, s *Source, set Settings, sink *recordingSink) {
		c := api.Add("shop", "web", corev1.RestartPolicyAlways, "app")[0]
		c.Start()
		var want []string
		write := func(n int) {
			for range n {
				want = append(want, fmt.Sprintf("%1000d", len(want)))
				c.Write("%s", want[len(want)-1])
			}
		}
		write(4000)
		time.Sleep(time.Minute)
		set.Next = slowSink{sink}
		s.updateTargets(t, set, targetOf(c))
		time.Sleep(time.Second)
		api.MissRotation(true)
		c.Rotate()
		write(10)
		time.Sleep(65 * time.Second)
		sink.expect(t, want...)
	})
}

// After a rotation during an outage, reading resumes in the new file.
func TestRotationDuringOutageLosesOnlyRotatedLines(t *testing.T) {
	runSource(t, func(api *kubefake.Kubelet, s *Source, set Settings, sink *recordingSink) {
		c := api.Add("shop", "web", corev1.RestartPolicyAlways, "app")[0]
		c.Start()
		c.Write("line 0")
		c.Write("line 1")
		s.updateTargets(t, set, targetOf(c))
		time.Sleep(time.Second)
		sink.expect(t, "line 0", "line 1")
		api.Deny("pods/log", 503)
		api.Deny("pods", 503)
		api.AbortStreams()
		c.Write("gone")
		c.Rotate()
		c.Write("line 2")
		time.Sleep(time.Minute)
		c.Write("line 3")
		api.Deny("pods/log", 0)
		api.Deny("pods", 0)
		time.Sleep(15 * time.Second)
		sink.expect(t, "line 2", "line 3")
		if n := testutil.ToFloat64(s.metrics.jumps); n != 1 {
			t.Errorf("%v jumps", n)
		}
	})
}

// Labels are not part of a position, even if they are part of the key.
func TestLabelChangeLosesNoLines(t *testing.T) {
	runSource(t, func(api *kubefake.Kubelet, s *Source, set Settings, sink *recordingSink) {
		c := api.Add("shop", "web", corev1.RestartPolicyAlways, "app")[0]
		c.Start()
		for i := range 30 {
			s.updateTargets(t, set, targetOf(c, "note", fmt.Sprint(i), "job", fmt.Sprint(i/4)))
			c.Write("line %d", i)
			time.Sleep(10 * time.Second)
		}
		sink.expect(t, numberedLines(30)...)
	})
}

// The last lines of a deleted pod are read, although it is no longer a target.
func TestDeletedPodIsReadToItsEnd(t *testing.T) {
	runSource(t, func(api *kubefake.Kubelet, s *Source, set Settings, sink *recordingSink) {
		c := api.Add("shop", "web", corev1.RestartPolicyAlways, "app")[0]
		c.Start()
		c.Write("line 0")
		s.updateTargets(t, set, targetOf(c))
		time.Sleep(time.Second)
		s.updateTargets(t, set)
		time.Sleep(time.Second)
		c.Write("line 1")
		api.Remove("shop", "web")
		time.Sleep(time.Minute)
		sink.expect(t, numberedLines(2)...)
		if n := s.positions.Len(); n != 0 {
			t.Errorf("%d positions are left", n)
		}
	})
}

// A target that disappears briefly resumes at its position.
func TestTargetThatComesBackIsReadOnce(t *testing.T) {
	runSource(t, func(api *kubefake.Kubelet, s *Source, set Settings, sink *recordingSink) {
		c := api.Add("shop", "web", corev1.RestartPolicyAlways, "app")[0]
		c.Start()
		n := 0
		write := func(d time.Duration) {
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
				c.Write("line %d", n)
				n++
			}
		}
		grace := ownership.LogPolicy().Grace
		for _, away := range []time.Duration{time.Second, grace, grace + 50*time.Millisecond, 2 * grace} {
			s.updateTargets(t, set, targetOf(c))
			write(2 * grace)
			s.updateTargets(t, set)
			write(away)
		}
		s.updateTargets(t, set, targetOf(c))
		time.Sleep(time.Minute)
		sink.expect(t, numberedLines(n)...)
	})
}

// After the clock is set back, new lines are older than all earlier ones.
func TestClockRewindLosesNoLines(t *testing.T) {
	runSource(t, func(api *kubefake.Kubelet, s *Source, set Settings, sink *recordingSink) {
		c := api.Add("shop", "web", corev1.RestartPolicyAlways, "app")[0]
		c.Start()
		s.updateTargets(t, set, targetOf(c))
		for i := range 60 {
			at := time.Now()
			if i >= 20 {
				at = at.Add(-time.Minute)
			}
			c.Put(kubefake.LogRecord{At: at, Text: fmt.Sprintf("line %d", i)})
			time.Sleep(500 * time.Millisecond)
			if i%9 == 0 || i == 20 {
				api.AbortStreams()
			}
		}
		time.Sleep(10 * time.Second)
		sink.expect(t, numberedLines(60)...)
	})
}
