package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/receivers/loki"
	"github.com/divvy-collector/divvy/testkit/testenv"
	"github.com/divvy-collector/divvy/try/compare"
)

const comparedConfig = `
discovery.http "pods" { url = "http://HOST:24418/targets"; refresh_interval = "1s" }
prometheus.scrape "pods" {
	targets = discovery.http.pods.targets; scrape_interval = "1s"; scrape_timeout = "1s"; params = {version = ["1"]}
	forward_to = [prometheus.remote_write.out.receiver]
}
prometheus.remote_write "out" {
	external_labels = {cluster = "prod", region = "eu"}
	endpoint {
		url = "http://HOST:29090/api/v1/write"; queue_config { batch_send_deadline = "1s" }
		write_relabel_config { source_labels = ["__name__"]; regex = "hidden"; action = "drop" }
		// RULES
	}
}

loki.source.file "pods" {
	targets = [{__path__ = "LOGS/*.log", job = "shop"}]; file_match { enabled = true; sync_period = "1s" }
	forward_to = [loki.process.pods.receiver]
}
loki.process "pods" {
	forward_to = [loki.write.out.receiver]
	stage.logfmt { mapping = {kind = "", n = "", at = ""} }
	stage.drop { source = "kind"; value = "hidden" }
	// STAGES
}
loki.write "out" { endpoint { url = "http://HOST:29428/insert/loki/api/v1/push" } }
`

// sideEffects would connect to the port 24419, as would the writers of a trial.
const sideEffects = `
loki.source.kafka "orders" { brokers = ["HOST:24419"]; topics = ["orders"]; forward_to = [loki.write.out.receiver] }
mimir.rules.kubernetes "all" { address = "http://HOST:24419" }
`

// plantedEdits are pairs of old and new texts, which cause plantedDifferences.
var plantedEdits = []string{
	`"hidden"`, `"dropped"`,
	`version = ["1"]`, `version = ["2"]`,
	"// RULES", `write_relabel_config { source_labels = ["path"]; regex = "/(.+)"; target_label = "path" }
		write_relabel_config { regex = "queue"; action = "labeldrop" }`,
	"// STAGES", `stage.match { selector = "{job=\"shop\"} |= \"labeled\""; stage.static_labels { values = {team = "a"} } }
		stage.match { selector = "{job=\"shop\"} |= \"annotated\""; stage.structured_metadata { values = {n = ""} } }
		stage.match { selector = "{job=\"shop\"} |= \"timed\""; stage.timestamp { source = "at"; format = "Unix" } }`,
}

var plantedDifferences = []string{
	"logs additional", "logs label team", "logs metadata n", "logs missing", "logs time",
	"metrics additional hidden", "metrics label path", "metrics label queue", "metrics missing dropped", "metrics value version",
}

// A comparison has real receivers, pods that come and go, and a present collector: Alloy with -alloy, or
// else divvy.
type comparison struct {
	*logFixture
	t *testing.T
}

func newComparison(t *testing.T) comparison {
	c := comparison{newLogFixture(t, loki.Config{}), t}
	newPrometheus(c.logFixture)
	startVictoriaLogs(c.logFixture)
	c.forbidConnections(c.host + ":24419")

	server := c.serve(c.host+":24418", http.HandlerFunc(servePods))
	t.Cleanup(func() { server.Close() })

	var writer sync.WaitGroup
	writer.Go(c.writeLogs)
	t.Cleanup(writer.Wait)

	present := exec.CommandContext(t.Context(), cmp.Or(*alloy, *binary), "run", "--disable-reporting",
		"--server.http.listen-addr="+c.host+":22345", "--storage.path="+t.TempDir(), c.writeConfig(comparedConfig))
	c.must(present.Start())
	t.Cleanup(func() { _ = present.Wait() })

	c.waitUntil(time.Minute, "the present collector delivers", func() bool {
		body, _ := fetchBody("http://" + c.host + ":29090/api/v1/query?query=version")
		return strings.Contains(string(body), "shop")
	})
	return c
}

func (c comparison) forbidConnections(addr string) {
	listener, err := net.Listen("tcp", addr)
	c.must(err)
	c.t.Cleanup(func() { listener.Close() })

	go func() {
		if conn, err := listener.Accept(); err == nil {
			c.t.Error("a trial has connected to a writer's endpoint, the broker or the ruler")
			conn.Close()
		}
	}()
}

// listPods returns one pod that stays, and three that are each replaced after nine seconds.
func listPods() []int64 {
	newest := time.Now().Unix() / 3
	return []int64{0, newest - 2, newest - 1, newest}
}

func servePods(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/metrics" {
		fmt.Fprintf(w, "requests_total{path=\"/a\"} %d\nlength{queue=\"q\"} 3\nversion %s\nhidden 4\ndropped 5\n",
			time.Now().UnixMilli(), r.FormValue("version"))
		return
	}

	var groups []string
	for _, pod := range listPods() {
		groups = append(groups, fmt.Sprintf(`{"targets": [%q], "labels": {"job": "shop", "instance": "p%d"}}`, r.Host, pod))
	}
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, "[%s]", strings.Join(groups, ","))
}

func (c comparison) writeLogs() {
	for n := 0; c.t.Context().Err() == nil; n++ {
		kinds := []string{"plain", "hidden", "labeled", "annotated", "dropped", "timed"}
		for _, pod := range listPods() {
			// A missing and an additional line with similar texts would count as one changed line.
			kind := kinds[n%len(kinds)]
			line := fmt.Sprintf("kind=%s pod=%d n=%d at=%d text=%s\n", kind, pod, n, time.Now().Unix()-3600, strings.Repeat(kind, 10))
			c.appendToFile(fmt.Sprint(pod, ".log"), line)
		}
		time.Sleep(100 * time.Millisecond) // sets the rate of lines for real processes
	}
}

func (c comparison) writeConfig(text string) (path string) {
	path = c.t.TempDir() + "/config.alloy"
	text = strings.NewReplacer("; ", "\n", "HOST", c.host, "LOGS", c.logs).Replace(text)
	c.must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

// check runs a trial of an edited configuration, and compares its exit code and its differences. The
// label region stands for one that the receiver adds.
func (c comparison) check(edits []string, wantCode int, want []string) {
	edits = slices.Concat(edits, []string{":29090", ":24419", ":29428", ":24419", `, region = "eu"`, ""})
	config := c.writeConfig(strings.NewReplacer(edits...).Replace(comparedConfig) + sideEffects)
	cmd := exec.Command(*binary, "compare", config, "--json", "--duration=40s", "--wait=10s", "--ignore-label=region",
		"--metrics-url=http://"+c.host+":29090", "--logs-url=http://"+c.host+":29428")
	var progress strings.Builder
	cmd.Stderr = &progress
	out, _ := cmd.Output()

	var report compare.Report
	err := json.Unmarshal(out, &report)
	code := cmd.ProcessState.ExitCode()
	if got := listDifferences(report); err != nil || code != wantCode || !slices.Equal(got, want) || len(report.LeftOut) != 2 {
		c.t.Errorf("exit code %d with %q, want %d with %q and two components left out:\n%s\n%s", code, got, wantCode, want, out, &progress)
	}
}

func listDifferences(r compare.Report) (list []string) {
	for _, s := range r.Sections {
		for _, j := range s.Jobs {
			for _, d := range j.Differences {
				list = append(list, strings.TrimSpace(fmt.Sprint(s.Signal, " ", d.Kind, " ", d.Name)))
			}
		}
	}

	slices.Sort(list)
	return slices.Compact(list)
}

func TestCompareNamesOnlyPlantedDifferences(t *testing.T) {
	t.Parallel()
	c := newComparison(t)

	var trials sync.WaitGroup
	trials.Go(func() { c.check(plantedEdits, 1, plantedDifferences) })
	for range testenv.Pick(1, 10) {
		trials.Go(func() { c.check(nil, 0, nil) })
		c.wait(1300 * time.Millisecond) // each begins at another phase of the scrapes and of the pods
	}
	trials.Wait()
}
