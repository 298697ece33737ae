package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/pprof/profile"

	"github.com/divvy-collector/divvy/testkit/receivers/pyroscope"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// startBusyProgram runs a shell command that builds the program $0, starts that, and returns its process ID.
func startBusyProgram(t *testing.T, build string) int {
	program := filepath.Join(t.TempDir(), "busy")
	if out, err := exec.Command("sh", "-c", build, program).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	cmd := exec.CommandContext(t.Context(), program)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	return cmd.Process.Pid
}

// listStacks returns a line for each sample: its service, its team and its functions, the leaf first.
func listStacks(t *testing.T, pushes []pyroscope.Push) string {
	var out strings.Builder
	for _, push := range pushes {
		p, err := profile.ParseData(push.Raw)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range p.Sample {
			fmt.Fprintf(&out, "\n%s/%s", push.Labels.Get("service_name"), push.Labels.Get("team"))
			for _, l := range s.Location {
				out.WriteString(" " + l.Line[0].Function.Name)
			}
		}
	}
	return out.String()
}

// The test runs alone, because the profiler analyses the programs of all running tests.
func TestEBPFShowsHotFunctionsBeforeAndAfterAReload(t *testing.T) {
	requireBinary(t)
	if namespace, _ := os.Readlink("/proc/self/ns/pid"); os.Getuid() != 0 || namespace != "pid:[4026531836]" {
		t.Skip("needs root in the PID namespace of the host")
	}
	const compile = `gcc -O2 -fomit-frame-pointer -o "$0" testdata/busy/busy.c`
	inGo, inC := startBusyProgram(t, `go build -ldflags=-s -o "$0" testdata/busy/busy.go`), startBusyProgram(t, compile)
	stripped := startBusyProgram(t, compile+` -no-pie && objcopy --only-keep-debug "$0" "$0.debug" && objcopy -S --add-gnu-debuglink="$0.debug" "$0"`)
	fx, receiver := newFixture(t, testbed.FleetConfig{Targets: 1}), pyroscope.New()
	defer fx.serve(fx.host+":24040", receiver).Close()
	defer func() {
		if t.Failed() {
			t.Logf("the stacks begin with%.4000s", listStacks(t, receiver.Pushes()))
		}
	}()
	d := fx.newDivvy()
	for i, suffix := range []string{"", " busy"} {
		d.configure(fmt.Sprintf(`
			pyroscope.ebpf "host" {
				targets = [
					{__process_pid__ = "%d", service_name = "go"},
					{__process_pid__ = "%d", service_name = "c"},
					{__process_pid__ = "%d", service_name = "stripped"},
				]
				collect_interval = "1s"
				sample_rate      = %d
				comm             = %q
				forward_to       = [pyroscope.enrich.teams.receiver]
			}
			pyroscope.enrich "teams" {
				targets            = [{service_name = "c", team = "core"}]
				target_match_label = "service_name"
				forward_to         = [pyroscope.write.out.receiver]
			}
			pyroscope.write "out" {
				endpoint { url = "http://%s:24040" }
			}`, inGo, inC, stripped, 97+i, []string{"none", "stackframe"}[i], fx.host))
		d.args = []string{"--stability.level=experimental"}
		if i == 0 {
			d.start()
		} else {
			d.signal(syscall.SIGHUP)
		}
		for _, want := range []string{"go/ main.burnInGo .*runtime.main", "c/core burn_in_c main", "stripped/ burn_in_c main"} {
			pattern := regexp.MustCompile("(?m)^" + want + ".*" + suffix + "$")
			fx.waitUntil(time.Minute, pattern.String(), func() bool { return pattern.MatchString(listStacks(t, receiver.Pushes())) })
		}
	}
	d.awaitForwarded("pyroscope.ebpf.host", func() int { return len(receiver.Pushes()) })
	checkProfilesSurviveOutage(d, receiver)
}

// checkProfilesSurviveOutage reloads and kills divvy while the receiver fails. After the restart the
// profiler is gone, so all further profiles come from the queue.
func checkProfilesSurviveOutage(d *divvy, receiver *pyroscope.Server) {
	receiver.SetStatusFunc(func(*http.Request) int { return http.StatusServiceUnavailable })
	config, err := os.ReadFile(d.path("config.alloy"))
	if err != nil {
		d.fx.t.Fatal(err)
	}
	d.configure(strings.Replace(string(config), "collect_interval", "perl_enabled = false\ncollect_interval", 1))
	d.signal(syscall.SIGHUP)
	thirdSession := regexp.MustCompile(`(?m)^pyroscope_ebpf_profiling_sessions_total.* 3$`)
	d.fx.waitUntil(time.Minute, "the reload restarts the profiler", func() bool {
		_, metrics := d.get("/metrics")
		return thirdSession.MatchString(metrics)
	})
	forwarded := 0
	d.fx.waitUntil(time.Minute, "profiles are queued", func() bool {
		forwarded = int(d.sumCounts()["pyroscope.ebpf.host"].Out)
		return forwarded >= len(receiver.Pushes())+6
	})
	d.kill()
	d.configure(fmt.Sprintf(`pyroscope.write "out" { endpoint { url = "http://%s:24040" } }`, d.fx.host))
	receiver.SetStatusFunc(nil)
	d.start()
	d.fx.waitUntil(time.Minute, "the queued profiles arrive", func() bool {
		distinct := map[string]bool{}
		for _, push := range receiver.Pushes() {
			distinct[push.ID] = true
		}
		return len(distinct) >= forwarded
	})
	d.stop()
}

func TestUnavailableComponentsReportTheReason(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, testbed.FleetConfig{Targets: 1})
	d := fx.newDivvy()
	if os.Getuid() == 0 {
		d.wrap = []string{"setpriv", "--bounding-set=-bpf,-sys_admin", "--inh-caps=-all"}
	}
	d.configure(`
		pyroscope.ebpf "a" { forward_to = [] }
		loki.source.windowsevent "a" { forward_to = [] }
		prometheus.exporter.windows "a" { }`)
	d.start()
	for kind, want := range map[string]string{
		"pyroscope.ebpf":              `"unhealthy".*lacks the capabilities BPF.*grant them`,
		"loki.source.windowsevent":    `"healthy".*reads no events`,
		"prometheus.exporter.windows": `"healthy".*exports no targets`,
	} {
		fx.waitUntil(time.Minute, want, func() bool {
			_, body := d.get("/api/v0/web/components/" + kind + ".a")
			return regexp.MustCompile(want).MatchString(body)
		})
	}
	d.stop()
}
