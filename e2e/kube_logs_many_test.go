package e2e

import (
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/divvy-collector/divvy/testkit/kubefake"
	"github.com/divvy-collector/divvy/testkit/kubetest"
	"github.com/divvy-collector/divvy/testkit/receivers/loki"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

var (
	logContainers = flag.Int("log-containers", 200, "how many containers are followed in TestKubernetesManyLogs…; docs/dev/benchmarks.md uses 2000")
	logLines      = flag.Int("log-lines", 20_000, "how many lines are counted in TestKubernetesLogsAreTheSameFromFiles; docs/dev/benchmarks.md uses 200000")
)

// followTimeout is the time after a start within which all container logs must be followed.
const followTimeout = 30 * time.Second

// readWatcherLimit returns how many logs one kubelet can follow on this machine. Each needs an
// inotify instance, and a tenth of the instances is left to other processes.
func readWatcherLimit(t *testing.T) int {
	t.Helper()
	text, err := os.ReadFile("/proc/sys/fs/inotify/max_user_instances")
	if err != nil {
		t.Fatal(err)
	}
	n, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		t.Fatal(err)
	}
	return n * 9 / 10
}

// A node that starts follows all containers at once, over a real API server.
func TestKubernetesManyLogsAreFollowedSoon(t *testing.T) {
	t.Parallel()
	requireBinary(t)
	n := min(*logContainers, readWatcherLimit(t))
	s := newPodLogSetup(t, n, "a")
	for i, p := range s.pods {
		p.Write("stdout", "n=0")
		s.written[i]++
	}
	began := time.Now()
	s.node("a").start()
	s.waitUntil(10*followTimeout, "all logs are read", func() bool { return len(s.receiver.Lines()) == n })
	took := time.Since(began)
	t.Logf("%d logs are followed after %s; that took %s of CPU time, and %s of the API server", n, took.Round(10*time.Millisecond), s.node("a").readCPUTime(), s.api.CPU())
	if took > followTimeout {
		t.Errorf("%d logs took %s; want at most %s", n, took, followTimeout)
	}
	for i, p := range s.pods {
		p.Write("stdout", "n=1")
		s.written[i]++
	}
	s.checkLines(0)
}

// A node follows more containers through an in-memory API server, which has no limits. There is no
// discovery, so the measured resources are for the logs alone.
func TestKubernetesManyLogsCostLittle(t *testing.T) {
	t.Parallel()
	n := *logContainers
	fx := newFixture(t, testbed.FleetConfig{Targets: 1})
	receiver, api := loki.New(loki.Config{}), kubefake.NewKubelet()
	sink := fx.serve(fx.host+":23100", receiver)
	defer sink.Close()
	web := httptest.NewUnstartedServer(api)
	web.EnableHTTP2 = true
	web.StartTLS()
	t.Cleanup(web.Close) // after divvy has exited
	var targets strings.Builder
	var list []*kubefake.Container
	for i := range n {
		c := api.Add("logs", fmt.Sprintf("p%04d", i), corev1.RestartPolicyAlways, "app")[0]
		c.Start()
		c.Write("first")
		list = append(list, c)
		fmt.Fprintf(&targets, "{__pod_namespace__ = \"logs\", __pod_name__ = %q, __pod_container_name__ = \"app\", __pod_uid__ = %q},\n",
			c.Pod().Name, string(c.Pod().UID))
	}
	d := fx.newDivvy()
	configure := func(targets string) { d.configure(fmt.Sprintf(staticLogs, targets, web.URL, fx.host)) }
	configure("")
	d.start()
	fx.wait(5 * time.Second)
	before := d.readAnonymousMemory()

	configure(targets.String())
	start, began := d.readCPUTime(), time.Now()
	if status, body := d.get("/-/reload"); status != http.StatusOK {
		t.Fatalf("reload: %d %s", status, body)
	}
	fx.waitUntil(10*followTimeout, "all logs are read", func() bool { return len(receiver.Lines()) == n })
	took := time.Since(began)
	start = d.readCPUTime() - start
	fx.wait(10 * time.Second)
	idle, since := d.readCPUTime(), time.Now()
	fx.wait(10 * time.Second)
	used, memory := d.readCPUTime()-idle, d.readAnonymousMemory()-before
	t.Logf("%d logs are followed after %s and %s of CPU time; each takes %.1f kB of memory, and %.1f µs of CPU time a second while nothing is written",
		n, took.Round(10*time.Millisecond), start, float64(memory)/float64(n)/1000, used.Seconds()/time.Since(since).Seconds()/float64(n)*1e6)
	if took > followTimeout {
		t.Errorf("%d logs took %s; want at most %s", n, took, followTimeout)
	}
	for _, c := range list {
		c.Write("second")
	}
	fx.waitUntil(followTimeout, "the next lines arrive", func() bool { return len(receiver.Lines()) == 2*n })
	if again := receiver.Duplicates(); again > 0 {
		t.Errorf("%d lines arrived twice", again)
	}
}

const staticLogs = `
loki.source.kubernetes "all" {
  targets = [
%s  ]
  forward_to = [loki.write.out.receiver]
  client {
    api_server = %q
    tls_config {
      insecure_skip_verify = true
    }
  }
}

loki.write "out" {
  endpoint {
    url = "http://%s:23100/loki/api/v1/push"
  }
}
`

// readAnonymousMemory returns the resident anonymous memory of the process in bytes, after garbage
// collection.
func (d *divvy) readAnonymousMemory() int {
	d.fx.t.Helper()
	for range 2 {
		if status, _ := d.get("/debug/pprof/heap?gc=1"); status != http.StatusOK {
			d.fx.t.Fatalf("the heap is not collected: %d", status)
		}
		d.fx.wait(3 * time.Second) // until the memory is returned to the kernel
	}
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", d.cmd.Process.Pid))
	if err != nil {
		d.fx.t.Fatal(err)
	}
	_, after, _ := strings.Cut(string(text), "RssAnon:")
	kib, err := strconv.Atoi(strings.Fields(after)[0])
	if err != nil {
		d.fx.t.Fatal(err)
	}
	return kib << 10
}

// Two nodes read the same logs with the example configurations, one through the API and one from
// files. All lines arrive at both receivers, with the same times and labels.
func TestKubernetesLogsAreTheSameFromFiles(t *testing.T) {
	t.Parallel()
	const pods, live = 50, 0.3 // the part of the lines that is written while they are followed
	api := kubetest.Start(t)
	grantPermissions(t, api)
	kubelet := api.StartKubelet("n1")
	api.AddNamespace("logs", nil)
	writers := make([]*kubetest.Writer, pods)
	api.Each(pods, func(i int) error {
		writers[i] = kubelet.Run(kubetest.Pod{Namespace: "logs", Name: fmt.Sprintf("p%04d", i), IP: "10.0.0.1"})
		return nil
	})
	number := 0
	write := func(n int) {
		for range n {
			writers[number%pods].Write("stdout", "%d level=info msg=%q path=/api/v1/orders duration=12ms status=200", number, "request served")
			number++
		}
	}
	kubeconfig := api.Kubeconfig(api.Token("divvy", "divvy"))
	type logReader struct {
		name     string
		d        *divvy
		receiver *loki.Loki
		used     time.Duration
	}
	var readers []*logReader
	for _, name := range []string{"pod-logs", "node-logs"} {
		fx := newFixture(t, testbed.FleetConfig{Targets: 1})
		x := &logReader{name: name, d: fx.newDivvy(), receiver: loki.New(loki.Config{Rate: 1 << 30, Burst: 1 << 30})}
		sink := fx.serve(fx.host+":23100", x.receiver)
		t.Cleanup(func() { sink.Close() })
		x.d.env = []string{"KUBECONFIG=" + kubeconfig, "LOKI_URL=http://" + fx.host + ":23100/loki/api/v1/push"}
		x.d.configure(adaptExample(t, name, kubelet.Root()))
		readers = append(readers, x)
	}
	awaitLines := func() {
		t.Helper()
		for _, x := range readers {
			x.d.fx.waitUntil(10*time.Minute, x.name+": all lines arrive", func() bool { return len(x.receiver.Lines()) >= number })
		}
	}
	// measure runs act, waits for the lines, and logs the CPU time per line.
	measure := func(what string, lines int, act func()) {
		t.Helper()
		servers := [2]time.Duration{api.CPU(), kubelet.CPU()}
		act()
		awaitLines()
		per := func(d time.Duration) float64 { return d.Seconds() / float64(lines) * 1e6 }
		t.Logf("%s, CPU seconds per million lines: %.1f over the API, %.1f from files; API server %.1f, kubelet %.1f", what,
			per(readers[0].d.readCPUTime()-readers[0].used), per(readers[1].d.readCPUTime()-readers[1].used), per(api.CPU()-servers[0]), per(kubelet.CPU()-servers[1]))
	}
	for _, x := range readers {
		x.d.start()
	}
	write(pods)
	awaitLines()
	for _, x := range readers {
		x.used = x.d.readCPUTime()
	}
	written := int(float64(*logLines) * live)
	measure("read while they are written", written, func() {
		for range written / 100 {
			write(100)
			readers[0].d.fx.wait(20 * time.Millisecond)
		}
	})
	for _, x := range readers {
		x.d.stop()
		x.used = 0
	}
	write(*logLines - written)
	measure("read later, with the start", *logLines-written, func() {
		for _, x := range readers {
			x.d.start()
		}
	})
	got := [2]map[string]bool{}
	for i, x := range readers {
		got[i] = map[string]bool{}
		for _, l := range x.receiver.Lines() {
			got[i][fmt.Sprint(l.Labels, l.Time.UnixNano(), l.Text)] = true
		}
	}
	for l := range got[0] {
		if !got[1][l] {
			t.Fatalf("of %d lines over the API and %d from files, this one is missing: %s", len(got[0]), len(got[1]), l)
		}
	}
}

// adaptExample returns an example configuration that uses KUBECONFIG and reads pod logs from the
// directory logs.
func adaptExample(t *testing.T, name, logs string) string {
	t.Helper()
	text, err := os.ReadFile("../examples/" + name + ".alloy")
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	for line := range strings.Lines(string(text)) {
		if strings.Contains(line, "api_server") && strings.Contains(line, "=") {
			line = "kubeconfig_file = sys.env(\"KUBECONFIG\")\n"
		}
		out.WriteString(strings.ReplaceAll(line, "/var/log/pods", logs))
	}
	return out.String()
}
