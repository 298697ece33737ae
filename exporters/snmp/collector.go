package snmp

import (
	"context"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	_ "unsafe" // for go:linkname

	"github.com/gosnmp/gosnmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/snmp_exporter/collector"
	"github.com/prometheus/snmp_exporter/config"
	"github.com/prometheus/snmp_exporter/scraper"

	"github.com/divvy-collector/divvy/base/supervise"
)

// collectModule requests the variables of one module and converts them. Its signature must be
// that of the version in go.mod.
//
// No public API serves: Collect creates its own client, which cannot be limited, and runs this
// method in goroutines where a device, which may be any discovered target, can cause a panic.
// It can go when snmp_exporter accepts a client and recovers from panics in its workers.
//
//go:linkname collectModule github.com/prometheus/snmp_exporter/collector.Collector.collect
func collectModule(collector.Collector, chan<- prometheus.Metric, *slog.Logger, scraper.SNMPScraper, *collector.NamedModule)

// A namedModule repeats the name that snmp_exporter does not export.
type namedModule struct {
	*collector.NamedModule
	name string
}

// A deviceCollector replaces the Collect method of snmp_exporter, which creates its own clients
// and does not recover from a panic in its workers.
type deviceCollector struct {
	*collector.Collector
	ctx                 context.Context
	target, snmpContext string
	auth                *config.Auth
	modules             []namedModule
	workers             int
	metrics             collector.Metrics
	log                 *slog.Logger
}

func (c deviceCollector) Collect(ch chan<- prometheus.Metric) {
	queue := make(chan namedModule, len(c.modules))
	for _, m := range c.modules {
		queue <- m
	}
	close(queue)

	var workers supervise.Parallel
	for range min(max(c.workers, 1), len(c.modules)) {
		workers.Go(func() {
			if err := c.collectModules(ch, queue); err != nil {
				c.log.Info("cannot connect to the device", "err", err)
				ch <- prometheus.NewInvalidMetric(prometheus.NewDesc("snmp_error", "Error connecting to target", nil, nil), err)
			}
		})
	}
	workers.Wait()
}

// collectModules collects modules over one connection until the queue is empty.
func (c deviceCollector) collectModules(ch chan<- prometheus.Metric, queue <-chan namedModule) error {
	client, err := scraper.NewGoSNMP(c.log, c.target, "", false)
	if err != nil {
		return err
	}

	client.SetOptions(func(g *gosnmp.GoSNMP) {
		g.Context = c.ctx
		g.UseUnconnectedUDPSocket = slices.ContainsFunc(c.modules, func(m namedModule) bool { return m.WalkParams.UseUnconnectedUDPSocket })
		c.auth.ConfigureSNMP(g, c.snmpContext)
	})

	if err := client.Connect(); err != nil {
		return err
	}
	defer client.Close()

	for m := range queue {
		timer := prometheus.NewTimer(c.metrics.SNMPCollectionDuration.WithLabelValues(m.name))
		collectModule(*c.Collector, ch, c.log, newGuardedClient(client, m.Metrics, c.log), m.NamedModule)
		timer.ObserveDuration()
	}
	return nil
}

// maxIndexLength is the largest length that an index may declare for a string. An OID has at most
// 128 numbers. Smaller violations than this limit are common, and the exporter pads them.
const maxIndexLength = 1024

// A guardedClient drops variables whose index declares an excessive length. snmp_exporter
// allocates nine times that length, which is a number of 32 bits.
type guardedClient struct {
	scraper.SNMPScraper
	indexes map[string][]*config.Index // by the OID of the metric
	log     *slog.Logger
}

func newGuardedClient(client scraper.SNMPScraper, metrics []*config.Metric, log *slog.Logger) guardedClient {
	c := guardedClient{client, make(map[string][]*config.Index, len(metrics)), log}
	for _, m := range metrics {
		c.indexes[m.Oid] = m.Indexes
	}
	return c
}

func (c guardedClient) Get(oids []string) (*gosnmp.SnmpPacket, error) {
	packet, err := c.SNMPScraper.Get(oids)
	if err == nil {
		packet.Variables = slices.DeleteFunc(packet.Variables, c.isInvalid)
	}
	return packet, err
}

func (c guardedClient) WalkAll(oid string) ([]gosnmp.SnmpPDU, error) {
	variables, err := c.SNMPScraper.WalkAll(oid)
	return slices.DeleteFunc(variables, c.isInvalid), err
}

func (c guardedClient) isInvalid(variable gosnmp.SnmpPDU) bool {
	oid := strings.TrimPrefix(variable.Name, ".")
	for i := range len(oid) {
		if oid[i] != '.' {
			continue
		}
		if indexes, ok := c.indexes[oid[:i]]; ok {
			invalid := hasExcessiveLength(indexes, strings.Split(oid[i+1:], "."))
			if invalid {
				c.log.Debug("variable dropped: its index declares an excessive length", "oid", oid)
			}
			return invalid
		}
	}
	return false
}

// hasExcessiveLength divides the numbers at the end of an OID among the indexes of its metric.
func hasExcessiveLength(indexes []*config.Index, numbers []string) bool {
	for _, index := range indexes {
		size := measureIndex(index, numbers)
		if size < 0 || size > max(maxIndexLength, int64(index.FixedSize)) {
			return true
		}
		numbers = numbers[min(int(size), len(numbers)):]
	}
	return false
}

// measureIndex returns how many numbers snmp_exporter reads for an index at the start of numbers.
func measureIndex(index *config.Index, numbers []string) int64 {
	var head [3]int64
	for i := range min(len(head), len(numbers)) {
		head[i], _ = strconv.ParseInt(numbers[i], 10, 64)
	}

	subtype := head[0]
	switch typ := index.Type; {
	case typ == "InetAddressIPv4":
		return 4
	case typ == "PhysAddress48":
		return 6
	case typ == "InetAddressIPv6":
		return 16
	case typ == "InetAddress" && subtype == 1:
		return 2 + 4
	case typ == "InetAddress" && subtype == 2:
		return 2 + 16
	case typ == "InetAddressMissingSize" && subtype == 1:
		return 1 + 4
	case typ == "InetAddressMissingSize" && subtype == 2:
		return 1 + 16
	case typ == "InetAddressMissingSize":
		return int64(len(numbers))
	case typ == "LldpPortId" && subtype == 3:
		return 2 + 6
	case typ == "LldpPortId" && slices.Contains([]int64{1, 2, 5, 7}, subtype):
		return 3 + head[2]
	case typ == "InetAddress" || typ == "LldpPortId":
		return 2 + head[1]
	case typ != "OctetString" && typ != "DisplayString":
		return 1
	case index.Implied:
		return int64(len(numbers))
	case index.FixedSize != 0:
		return int64(index.FixedSize)
	}
	return 1 + head[0]
}
