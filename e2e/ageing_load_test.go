package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/testkit/receivers/loki"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

const (
	firstOTLPPort = 24400
	ageingTargets = 60 // one is replaced each second
	ageingFiles   = 20 // likewise, on each lasting node
	ageingOutage  = 15 * time.Second

	// maxAgeingDelay allows for an outage, the backoff after it, and the handover of a backlog.
	maxAgeingDelay = time.Minute
)

// An ageingLoad has the sources and the receivers of TestAgeing.
type ageingLoad struct {
	*fixture
	dir    string
	loki   *loki.Loki
	isDown atomic.Bool

	mu      sync.Mutex
	scrapes map[string][]time.Time // by target
	sent    map[string]time.Time   // lines, and spans for each exporter
	arrived map[string]time.Time   // spans
}

func newAgeingLoad(fx *fixture, lines *loki.Loki) *ageingLoad {
	l := &ageingLoad{
		fixture: fx,
		dir:     fx.t.TempDir(),
		loki:    lines,
		scrapes: map[string][]time.Time{},
		sent:    map[string]time.Time{},
		arrived: map[string]time.Time{},
	}

	mux := http.NewServeMux()
	mux.HandleFunc("/target/{name}", l.serveTarget)
	mux.Handle("/write", l.addOutages(fx.receiver))
	mux.Handle("/push", l.addOutages(lines))
	mux.Handle("/lasting/", l.addOutages(l.receiveSpans("lasting")))
	mux.Handle("/renamed/", l.receiveSpans("renamed"))
	server := fx.serve(fx.host+":28000", mux)
	fx.t.Cleanup(func() { server.Close() })

	l.writeTargets(0)
	return l
}

func (l *ageingLoad) formatConfig(number int) string {
	return strings.NewReplacer("URL", "http://"+l.host+":28000", "DIR", l.dir, "RENAMED", fmt.Sprint("v", number)).Replace(`
discovery.file "all" { files = ["DIR/targets/list.json"] }

prometheus.scrape "all" {
  targets         = discovery.file.all.targets
  scrape_interval = "5s"
  scrape_timeout  = "4s"
  forward_to      = [prometheus.relabel.RENAMED.receiver]
  clustering { enabled = true }
}

prometheus.relabel "RENAMED" {
  forward_to = [prometheus.remote_write.out.receiver]
  rule {
    source_labels = ["team"]
    target_label  = "__tenant_id__"
  }
}

prometheus.remote_write "out" {
  endpoint { url = "URL/write" }
}

local.file_match "all" {
  path_targets = [{__path__ = "DIR/" + sys.env("NODE") + "/*/app.log"}]
  sync_period  = "2s"
}

loki.source.file "all" {
  targets    = local.file_match.all.targets
  forward_to = [loki.process.lasting.receiver]
}

loki.process "lasting" {
  forward_to = [loki.relabel.lasting.receiver]
  stage.logfmt { mapping = {team = ""} }
  stage.tenant { source = "team" }
  stage.metrics {
    metric.counter {
      name      = "lines"
      action    = "inc"
      match_all = true
    }
  }
}

loki.relabel "lasting" {
  forward_to = [loki.process.RENAMED.receiver]
  rule {
    target_label = "job"
    replacement  = "shop"
  }
}

loki.process "RENAMED" {
  forward_to = [loki.write.out.receiver]
  stage.decolorize { }
}

loki.write "out" {
  endpoint { url = "URL/push" }
}

otelcol.receiver.otlp "in" {
  http { endpoint = sys.env("OTLP") }
  output { traces = [otelcol.exporter.otlphttp.lasting.input, otelcol.exporter.otlphttp.RENAMED.input] }
}

otelcol.exporter.otlphttp "lasting" {
  client {
    endpoint    = "URL/lasting"
    compression = "none"
  }
}

otelcol.exporter.otlphttp "RENAMED" {
  client {
    endpoint    = "URL/renamed"
    compression = "none"
  }
}
`)
}

// start changes the sources each second. stop may be called again.
func (l *ageingLoad) start() (stop func()) {
	ctx, cancel := context.WithCancel(l.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(time.Second)
		defer tick.Stop()

		for second := 1; ctx.Err() == nil; second++ {
			l.writeTargets(second)
			for i, node := range lastingNodes {
				l.writeLines(node, second)
				l.sendSpan(i, second)
			}
			<-tick.C
		}
	})

	return func() {
		cancel()
		wg.Wait()
	}
}

func (l *ageingLoad) check(err error) {
	if err != nil {
		l.t.Error(err)
	}
}

func (l *ageingLoad) record(times map[string]time.Time, item string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	times[item] = cmp.Or(times[item], time.Now())
}

func (l *ageingLoad) writeTargets(first int) {
	var groups []string
	for n := first; n < first+ageingTargets; n++ {
		groups = append(groups, fmt.Sprintf(
			`{"targets":["%s:28000"],"labels":{"__metrics_path__":"/target/%d","instance":"%[2]d","job":"j%d","team":"t%[3]d"}}`,
			l.host, n, n/20))
	}
	l.check(atomicfile.Write(vfs.OS(), l.dir+"/targets/list.json", []byte("["+strings.Join(groups, ",")+"]")))
}

// serveTarget serves the number of the scrape, and series that last for three scrapes.
func (l *ageingLoad) serveTarget(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("name")
	l.mu.Lock()
	l.scrapes[name] = append(l.scrapes[name], time.Now())
	count := len(l.scrapes[name])
	l.mu.Unlock()

	w.Header().Set("Content-Type", "text/plain; version=0.0.4")
	fmt.Fprintln(w, "scrape_number", count)
	for i := range 20 {
		fmt.Fprintf(w, "orders{session=\"%s-%d-%d\"} 1\n", name, count/3, i)
	}
}

// writeLines appends to the newest files of a node, and removes one that has been idle for half a minute.
func (l *ageingLoad) writeLines(node string, second int) {
	for n := second; n < second+ageingFiles; n++ {
		dir := filepath.Join(l.dir, node, strconv.Itoa(n))
		l.check(os.MkdirAll(dir, 0o755))

		line := fmt.Sprintf("node=%s file=%d second=%d team=t%d", node, n, second, n/20)
		f, err := os.OpenFile(dir+"/app.log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
		l.check(err)
		_, err = fmt.Fprintln(f, line)
		l.check(errors.Join(err, f.Close()))
		l.record(l.sent, line)
	}
	l.check(os.RemoveAll(filepath.Join(l.dir, node, strconv.Itoa(second-30))))
}

func (l *ageingLoad) sendSpan(node, second int) {
	name := fmt.Sprintf("<span %d %d>", node, second)
	body := fmt.Sprintf(`{"resourceSpans":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"s%d"}}]},`+
		`"scopeSpans":[{"spans":[{"name":%q}]}]}]}`, second/20, name)

	client := http.Client{Transport: directTransport, Timeout: 10 * time.Second}
	resp, err := client.Post(fmt.Sprintf("http://%s:%d/v1/traces", l.host, firstOTLPPort+node), "application/json", strings.NewReader(body))
	if err != nil {
		l.t.Error(err)
		return
	}
	resp.Body.Close()

	l.record(l.sent, "lasting"+name)
	l.record(l.sent, "renamed"+name)
}

var ageingSpanName = regexp.MustCompile(`<span \d+ \d+>`)

func (l *ageingLoad) receiveSpans(exporter string) http.HandlerFunc {
	return func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a broken request is repeated
		for _, name := range ageingSpanName.FindAllString(string(body), -1) {
			l.record(l.arrived, exporter+name)
		}
	}
}

func (l *ageingLoad) startOutage() {
	l.isDown.Store(true)
	time.AfterFunc(ageingOutage, func() { l.isDown.Store(false) })
}

func (l *ageingLoad) addOutages(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if l.isDown.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		next.ServeHTTP(w, r)
	}
}

// checkDelivered waits for the last batches, and compares the receivers with the sources.
func (l *ageingLoad) checkDelivered() {
	end := time.Now()
	l.wait(3 * slotInterval)

	l.mu.Lock()
	defer l.mu.Unlock()
	faults := append(l.listItemFaultsLocked(), l.listScrapeFaultsLocked(end)...)
	if len(faults) > 0 {
		slices.Sort(faults)
		l.t.Errorf("%d faults:\n%s", len(faults), strings.Join(faults[:min(len(faults), 50)], "\n"))
	}
}

// listItemFaultsLocked returns the lines and spans that are lost, late or doubled. The caller must hold mu.
func (l *ageingLoad) listItemFaultsLocked() (faults []string) {
	for _, line := range l.loki.Lines() {
		if _, isDoubled := l.arrived[line.Text]; isDoubled || !strings.HasSuffix(line.Text, "="+line.Tenant) {
			faults = append(faults, "doubled, or of another tenant: "+line.Text)
		}
		l.arrived[line.Text] = line.ReceivedAt
	}

	var longest time.Duration
	for item, sent := range l.sent {
		arrived, ok := l.arrived[item]
		longest = max(longest, arrived.Sub(sent))
		if !ok {
			faults = append(faults, "lost: "+item)
		} else if arrived.Sub(sent) > maxAgeingDelay {
			faults = append(faults, fmt.Sprintf("%s late: %s", arrived.Sub(sent), item))
		}
	}
	l.t.Logf("%d lines and spans, delayed by at most %s", len(l.sent), longest)
	return faults
}

// listScrapeFaultsLocked returns the scrapes before end that are lost, missed or doubled. The caller must hold mu.
func (l *ageingLoad) listScrapeFaultsLocked(end time.Time) (faults []string) {
	stored := map[string][]testbed.Point{}
	for series, points := range l.receiver.SelectSeries("scrape_number") {
		_, rest, _ := strings.Cut(series, `instance="`)
		name, _, _ := strings.Cut(rest, `"`)
		stored[name] = points
	}

	total := 0
	for n := range len(l.scrapes) {
		name := strconv.Itoa(n)
		times := l.scrapes[name]
		total += len(times)
		if n > ageingTargets && len(times) == 0 {
			faults = append(faults, "never scraped: "+name)
		}

		// The removal of a target may cancel its last scrape.
		for i := 0; i+1 < len(times) && times[i].Before(end); i++ {
			scrape := fmt.Sprintf("%s: scrape %d of %s", times[i].Format(time.TimeOnly), i+1, name)
			if !slices.ContainsFunc(stored[name], func(p testbed.Point) bool { return p.V == float64(i+1) }) {
				faults = append(faults, scrape+" is lost")
			}
			if gap := times[i+1].Sub(times[i]); (gap - slotInterval).Abs() > slotInterval/2 {
				faults = append(faults, fmt.Sprintf("%s is followed by another after %s", scrape, gap))
			}
		}
	}
	l.t.Logf("%d scrapes of %d targets", total, len(l.scrapes))
	return faults
}
