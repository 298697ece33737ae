package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// Every sample arrives with the value that the target exposed, the target's labels, and the time of
// the scrape.
func TestValuesArriveAsExposed(t *testing.T) {
	t.Parallel()
	fx, d := startSingleNode(t, testbed.FleetConfig{Targets: 3, Series: 300})
	fx.awaitScrapes(15)
	d.stop()
	fx.checkComplete(15)
	got := indexValues(fx.receiver.Series())
	for n := range 3 {
		target := fmt.Sprintf("t%04d", n)
		counts := fx.receiver.Series()[fmt.Sprintf(`{__name__="testbed_scrapes_total",instance=%q,job="fleet",target=%q}`, target, target)]
		if len(counts) < 4 {
			t.Fatalf("%s: %d scrapes arrived", target, len(counts))
		}
		for _, c := range counts {
			if c.Stale() {
				continue
			}
			for name, want := range parseExposition(t, fx.fleet.Exposition(n, uint64(c.V)), target) {
				if v, ok := got[name][c.T]; !ok || v != want {
					t.Fatalf("%s in scrape %g: %g (arrived: %t); want %g", name, c.V, v, ok, want)
				}
			}
		}
	}
}

// indexValues returns the values by series and timestamp, without staleness markers.
func indexValues(all map[string][]testbed.Point) map[string]map[int64]float64 {
	values := map[string]map[int64]float64{}
	for name, points := range all {
		values[name] = map[int64]float64{}
		for _, p := range points {
			if !p.Stale() {
				values[name][p.T] = p.V
			}
		}
	}
	return values
}

// parseExposition returns the values of an exposition of target, with the labels that a
// scrape adds, as the receiver writes them.
func parseExposition(t *testing.T, text []byte, target string) map[string]float64 {
	t.Helper()
	values := map[string]float64{}
	p := textparse.NewPromParser(text, labels.NewSymbolTable(), false)
	for {
		entry, err := p.Next()
		if err == io.EOF {
			return values
		}
		if err != nil {
			t.Fatal(err)
		}
		if entry != textparse.EntrySeries {
			continue
		}
		var lset labels.Labels
		p.Labels(&lset)
		lset = labels.NewBuilder(lset).Set("instance", target).Set("job", "fleet").Labels()
		var pairs []string
		lset.Range(func(l labels.Label) { pairs = append(pairs, fmt.Sprintf("%s=%q", l.Name, l.Value)) })
		_, _, v := p.Series()
		values["{"+strings.Join(pairs, ",")+"}"] = v
	}
}

// On the same targets, divvy and the Prometheus agent deliver the same series and mark the same
// ones stale, also when targets misbehave.
func TestSameSeriesAndMarkersAsPrometheus(t *testing.T) {
	program := buildProgram(t, prometheusProgram)
	fx, d := startSingleNode(t, testbed.FleetConfig{Targets: 6, Series: 60})
	theirs := testbed.NewReceiver(testbed.ReceiverConfig{Record: true})
	sink := fx.serve(fx.host+":29010", theirs)
	defer sink.Close()
	end := fx.startPrometheus(program, "http://"+sink.Addr()+"/api/v1/write")
	defer end()
	fx.waitUntil(30*time.Second, "the Prometheus agent delivers", func() bool { return theirs.Report().Scrapes > 12 })

	for n, k := range []testbed.Kind{testbed.Down, testbed.Garbage, testbed.Failing, testbed.Shuffled, testbed.Duplicate} {
		fx.fleet.SetMode(n, testbed.Mode{Kind: k})
	}
	fx.wait(4 * time.Second)
	until := time.Now()
	fx.waitUntil(30*time.Second, "the Prometheus agent delivers", func() bool { return theirs.Report().LagP50 > 0 && hasUpAfter(theirs, until) })
	d.stop()
	if diff := cmp.Diff(summariseMarkers(theirs, until), summariseMarkers(fx.receiver, until)); diff != "" {
		t.Errorf("series and whether they end in a marker (-Prometheus +divvy):\n%s", diff)
	}
}

// hasUpAfter reports whether every up has a sample after at.
func hasUpAfter(r *testbed.Receiver, at time.Time) bool {
	for name, points := range r.Series() {
		if strings.Contains(name, `__name__="up"`) && points[len(points)-1].T < at.UnixMilli() {
			return false
		}
	}
	return true
}

// summariseMarkers returns, for each series, the number of trailing staleness markers up to the
// given time.
func summariseMarkers(r *testbed.Receiver, until time.Time) []string {
	var list []string
	for name, points := range r.Series() {
		markers := 0
		for _, p := range points {
			switch {
			case p.T > until.UnixMilli():
			case p.Stale():
				markers++
			default:
				markers = 0
			}
		}
		list = append(list, fmt.Sprintf("%s: ends in %d markers", name, markers))
	}
	slices.Sort(list)
	return list
}

// startPrometheus runs the agent on the fixture's fleet and returns a function that stops it.
func (fx *fixture) startPrometheus(program, url string) (end func()) {
	fx.t.Helper()
	dir := fx.t.TempDir()
	type object = map[string]any
	var groups []object
	for _, g := range fx.fleet.Groups(fx.targets.Addr()) {
		groups = append(groups, object{"targets": g.Targets, "labels": g.Labels})
	}
	// JSON is valid YAML.
	text, err := json.Marshal(object{
		"scrape_configs": []object{{
			"job_name": "fleet", "scrape_interval": "1s", "scrape_timeout": "900ms", "static_configs": groups,
		}},
		"remote_write": []object{{"url": url}},
	})
	if err != nil {
		fx.t.Fatal(err)
	}
	config := filepath.Join(dir, "prometheus.yml")
	if err := os.WriteFile(config, text, 0o644); err != nil {
		fx.t.Fatal(err)
	}
	cmd := exec.Command(program, "--agent", "--config.file="+config,
		"--storage.agent.path="+filepath.Join(dir, "storage"), "--web.listen-address="+fx.host+":29090")
	if err := cmd.Start(); err != nil {
		fx.t.Fatal(err)
	}
	return func() {
		cmd.Process.Signal(syscall.SIGTERM)
		cmd.Wait()
	}
}
