package e2e

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// An example is a configuration on a page of the reference.
type example struct {
	page   string
	module string // the name of the declare block around it
	text   string
}

var (
	fencedExample  = regexp.MustCompile("(?s)```alloy\n(.*?)```")
	componentBlock = regexp.MustCompile(`(?m)^([\w.]+) "(\w+)" \{`)

	// listenerBlock matches the components that open a port, which is the same in most examples.
	listenerBlock = regexp.MustCompile(`(?m)^(otelcol\.receiver\.otlp|loki\.source\.api) `)
)

// examplePorts are the ports of the servers in the examples.
var examplePorts = []int{80, 443, 1433, 2181, 3100, 3128, 3306, 4040, 4646, 5000, 5432, 5676, 6060, 6379, 8080, 8081, 8200, 8500, 8501, 8761, 9090, 9092, 9100, 9163, 9200, 10250, 11211, 27017}

// unservedComponents need an API that the fake server does not have. They must run, but they may be
// unhealthy and their scrapes may fail. All others must be healthy.
var unservedComponents = []string{
	"discovery.dockerswarm", "discovery.eureka", "discovery.kuma", "discovery.nerve",
	"discovery.openstack", "discovery.ovhcloud", "discovery.puppetdb", "discovery.serverset", "discovery.uyuni",
	"loki.source.journal", "mimir.alerts.kubernetes", "prometheus.exporter.kafka", "prometheus.exporter.snmp",
	"loki.source.azure_event_hubs", "loki.source.kafka", "otelcol.receiver.kafka", "pyroscope.ebpf",
	"otelcol.receiver.k8s_cluster", "otelcol.receiver.k8sobjects", "otelcol.receiver.kubeletstats",
}

// taggedExamples has the pages whose components are only in builds with a tag.
var taggedExamples = []string{"prometheus.exporter.cloudwatch", "prometheus.exporter.mongodb"}

// Every example of docs/reference runs as it is written, in a declare block.
func TestEveryExampleOfTheReferenceRuns(t *testing.T) {
	for i, batch := range batchExamples(readExamples(t)) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			if enterSandbox(t) {
				runExamples(t, batch)
			}
		})
	}
}

func readExamples(t *testing.T) (examples []example) {
	paths, err := filepath.Glob("../docs/reference/*.md")
	if err != nil || len(paths) < 100 {
		t.Fatalf("%d pages: %v", len(paths), err)
	}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		page, found := strings.TrimSuffix(filepath.Base(path), ".md"), fencedExample.FindAllStringSubmatch(string(text), -1)
		isComponent := strings.Contains(page, ".") // other pages describe shared blocks
		if isComponent && (len(found) == 0 || !strings.Contains(found[0][1], page+` "`)) {
			t.Errorf("%s has no example of its component", path)
		}
		for i, match := range found {
			if regexp.MustCompile(*startOnly).MatchString(page) {
				examples = append(examples, example{page, fmt.Sprintf("page_%s_%d", strings.NewReplacer(".", "_", "-", "_").Replace(page), i), match[1]})
			}
		}
	}
	return examples
}

// batchExamples distributes examples so that no two in a batch listen on the same port.
func batchExamples(examples []example) (batches [][]example) {
	const examplesPerBatch = 12
	next := map[string]int{}
	for _, e := range examples {
		listener := listenerBlock.FindString(e.text)
		i := next[listener]
		next[listener]++
		if listener == "" {
			i /= examplesPerBatch
		}
		if i == len(batches) {
			batches = append(batches, nil)
		}
		batches[i] = append(batches[i], e)
	}
	return batches
}

func runExamples(t *testing.T, examples []example) {
	ports := examplePorts
	if !slices.ContainsFunc(examples, func(e example) bool { return strings.Contains(e.text, `otelcol.receiver.otlp "`) }) {
		ports = append(ports, 4317)
	}
	startFakeServer(t, ports...)
	p, err := startProcess()
	defer p.close()
	if err != nil {
		t.Fatal(p.explainError(err))
	}
	files := map[string]string{}
	for _, e := range examples {
		files[e.module] = fmt.Sprintf("declare %q {\n%s}\n\n%s \"x\" { }\n", e.module, e.text, e.module)
	}
	rejected, err := p.loadFiles(files)
	if err != nil {
		t.Fatalf("%v: %v", slices.Sorted(maps.Keys(files)), p.explainError(err))
	}
	time.Sleep(time.Second) // a component is healthy until its first request has failed
	if err := p.awaitIdle(); err != nil {
		t.Fatalf("%v: %v", slices.Sorted(maps.Keys(files)), p.explainError(err))
	}
	forEach(examples, len(examples), func(e example) {
		reason, isRejected := rejected[e.module]
		if !isRejected {
			if err := checkExample(p, e); err != nil {
				t.Errorf("%s: %v", e.page, err)
			}
		} else if !slices.Contains(taggedExamples, e.page) || !needsTag(reason) {
			t.Errorf("%s is not started: %s", e.page, reason)
		}
	})
	sendTraffic("127.0.0.1")
	if err := p.explainError(p.stop()); err != nil {
		t.Errorf("%v: %v", slices.Sorted(maps.Keys(files)), err)
	}
}

// checkExample waits until each component of an example runs, and scrapes its exporters.
func checkExample(p *sandboxProcess, e example) error {
	blocks := componentBlock.FindAllStringSubmatch(e.text, -1)
	if len(blocks) == 0 {
		return errors.New("the example has no component")
	}
	for _, block := range blocks {
		id, mayFail := fmt.Sprintf("%s.x/%s.%s", e.module, block[1], block[2]), slices.Contains(unservedComponents, block[1])
		err := p.await(id+" runs", func() error {
			var c componentDetail
			if err := p.getJSON("/api/v0/web/components/"+id, &c); err != nil || c.Health.State == "healthy" || (mayFail && c.isRunning()) {
				return err
			}
			return fmt.Errorf("it is %s: %s", c.Health.State, c.Health.Message)
		})
		if err == nil && strings.HasPrefix(block[1], "prometheus.exporter.") && block[1] != "prometheus.exporter.windows" { // it has no targets
			err = scrapeExample(p, id, mayFail)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// scrapeExample scrapes each target of an exporter once.
func scrapeExample(p *sandboxProcess, id string, mayFail bool) error {
	paths, err := p.listTargetPaths(id)
	if err == nil && len(paths) == 0 {
		err = fmt.Errorf("%s exports no target", id)
	}
	for _, path := range paths {
		timeout := map[bool]time.Duration{false: 30 * time.Second, true: 3 * time.Second}[mayFail]
		_, scrapeErr := p.scrape(path, timeout)
		if failure, ok := errors.AsType[statusError](scrapeErr); scrapeErr != nil && !(mayFail && ok && failure.status >= 500) {
			err = errors.Join(err, fmt.Errorf("scrape %s: %w", path, scrapeErr))
		}
	}
	return err
}
