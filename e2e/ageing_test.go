package e2e

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/receivers/loki"
	"github.com/divvy-collector/divvy/testkit/testcert"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

var ageingTime = flag.Duration("ageing", 45*time.Minute, "duration of TestAgeing")

// An ageingCluster has two nodes that run throughout, and a third that is replaced under ever new names.
type ageingCluster struct {
	*cluster
	load *ageingLoad

	third       int // its index
	components  int // the number in the labels of those that are renamed
	secret      string
	authorities []testcert.Certificate // the previous, current and next one
	httpBlocks  map[*divvy]string      // of the running nodes
	usage       map[string][]float64   // by node and resource, for each minute
}

var lastingNodes = []string{"a", "b"}

// The load is constant, while targets, series, tenants, files, components, nodes and credentials keep changing
// and the receivers have outages. No data is lost, and the use of resources levels off.
func TestAgeing(t *testing.T) {
	testenv.RequireLong(t)
	a := &ageingCluster{
		cluster:     newCluster(t, 2),
		third:       2,
		secret:      formatAgeingSecret(0),
		authorities: []testcert.Certificate{testcert.New("0"), testcert.New("1"), testcert.New("2")},
		httpBlocks:  map[*divvy]string{},
		usage:       map[string][]float64{},
	}
	a.load = newAgeingLoad(a.fixture, loki.New(loki.Config{}))
	for i := range 3 {
		a.startNode(i)
	}

	stopLoad := a.load.start()
	defer stopLoad()
	start := time.Now()
	for minute := 1; minute <= int(ageingTime.Minutes()); minute++ {
		a.changeCredentials(minute)
		a.renameComponents()
		if minute%3 == 0 {
			a.load.startOutage()
		}
		if minute%2 == 0 { // every third time, during an outage
			a.replaceThirdNode()
		}

		a.wait(time.Until(start.Add(time.Duration(minute) * time.Minute)))
		a.recordUsage(minute)
	}
	stopLoad()

	a.load.checkDelivered()
	a.checkLevelledOff()
	for _, name := range lastingNodes {
		a.node(name).checkNoRejections(http.StatusForbidden)
	}
}

func nameAgeingNode(i int) string {
	names := nameNodes(i + 1)
	return names[slices.IndexFunc(names, func(name string) bool { return indexOf(name) == i })]
}

func (a *ageingCluster) startNode(i int) {
	if i == len(a.addrs) {
		a.addrs = append(a.addrs, fmt.Sprintf("%s:%d", a.host, 22345+i))
	}

	d := a.node(nameAgeingNode(i))
	d.args = slices.DeleteFunc(d.args, func(arg string) bool { return strings.HasPrefix(arg, "--cluster.join") })
	d.args = append(d.args, "--cluster.join-addresses="+strings.Join(a.addrs[:2], ","))
	d.currentArgs = nil
	d.env = append(d.env, fmt.Sprintf("OTLP=%s:%d", a.host, firstOTLPPort+i))
	a.httpBlocks[d] = d.enableTLS()

	d.setSecret(a.secret)
	a.renewCertificate(d)
	d.configure(a.load.formatConfig(a.components) + a.httpBlocks[d])
	d.start()
}

func (a *ageingCluster) replaceThirdNode() {
	old := a.node(nameAgeingNode(a.third))
	old.stop()
	delete(a.httpBlocks, old)

	a.third++
	a.startNode(a.third)
}

func (a *ageingCluster) renameComponents() {
	a.components++
	for d, block := range a.httpBlocks {
		d.configure(a.load.formatConfig(a.components) + block)
		if status, body := d.get("/-/reload"); status != http.StatusOK {
			a.t.Errorf("reload of %s: %d %s", d.addr, status, body)
		}
	}
}

// formatAgeingSecret returns the file for a step of consecutive rotations, which take three steps each.
func formatAgeingSecret(step int) string {
	current := fmt.Sprint(firstSecret, step/3)
	next := fmt.Sprint(firstSecret, step/3+1)
	return []string{current, current + "\naccept: " + next, next + "\naccept: " + current}[step%3]
}

func (a *ageingCluster) changeCredentials(minute int) {
	a.secret = formatAgeingSecret(minute)
	if minute%10 == 0 {
		a.authorities = append(a.authorities[1:], testcert.New(strconv.Itoa(minute)))
	}

	for d := range a.httpBlocks {
		d.setSecret(a.secret)
		if minute%2 == 0 {
			a.renewCertificate(d)
		}
	}
}

func (a *ageingCluster) renewCertificate(d *divvy) {
	d.setCertificates(a.authorities[1].Issue(3*time.Minute), a.authorities...)
}

// recordUsage measures the lasting nodes. With -artifacts, their profiles and metrics are kept.
func (a *ageingCluster) recordUsage(minute int) {
	for _, name := range lastingNodes {
		d := a.node(name)
		d.checkLeakedGoroutines()
		d.get("/debug/pprof/heap?gc=1") // pooled buffers survive one collection
		_, profile := d.get("/debug/pprof/heap?gc=1")
		_, page := d.get("/metrics")

		prefix := filepath.Join(a.t.ArtifactDir(), fmt.Sprintf("%s-%02d", name, minute))
		files := 0
		err := errors.Join(
			os.WriteFile(prefix+".pprof", []byte(profile), 0o644),
			os.WriteFile(prefix+".txt", []byte(page), 0o644),
			filepath.WalkDir(d.storage, func(string, fs.DirEntry, error) error {
				files++
				return nil
			}))
		if err != nil {
			a.t.Fatal(err)
		}

		usage := map[string]float64{
			"heap KiB":    math.Round(a.readGauge(page, "go_memstats_heap_alloc_bytes") / 1024),
			"goroutines":  a.readGauge(page, "go_goroutines"),
			"descriptors": a.readGauge(page, "process_open_fds"),
			"files":       float64(files),
			"series":      float64(strings.Count(page, "\n") - strings.Count(page, "\n#")),
		}
		a.t.Logf("minute %d, node %s: %v", minute, name, usage)
		for resource, value := range usage {
			a.usage[resource+" of "+name] = append(a.usage[resource+" of "+name], value)
		}
	}
}

func (a *ageingCluster) readGauge(page, name string) float64 {
	_, rest, _ := strings.Cut(page, "\n"+name+" ")
	text, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(text, 64)
	if err != nil {
		a.t.Fatalf("read %s: %v", name, err)
	}
	return value
}

// checkLevelledOff compares the medians of the last two periods of twelve minutes, in each of which the changes
// repeat twice. A value that doubles in the first half hour and keeps growing differs by a fifth between them.
func (a *ageingCluster) checkLevelledOff() {
	const (
		period    = 12
		tolerance = 1.07
		slack     = 5 // for small counts
	)
	median := func(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

	for _, name := range slices.Sorted(maps.Keys(a.usage)) {
		values := a.usage[name]
		n := len(values)
		if n < 3*period {
			a.t.Fatalf("%d minutes are too few to judge the growth", n)
		}

		before, after := median(values[n-2*period:n-period]), median(values[n-period:])
		a.t.Logf("%s: %.0f, then %.0f", name, before, after)
		if after > tolerance*before+slack {
			a.t.Errorf("%s keeps growing: %v", name, values)
		}
	}
}
