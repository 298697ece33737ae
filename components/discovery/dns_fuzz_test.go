package discovery

import (
	"context"
	"log/slog"
	"reflect"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/prometheus/client_golang/prometheus"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// discoverFromResponse reports whether discovery.dns finds a target in response. The discoverer
// uses the servers in /etc/resolv.conf, so the test replaces its lookup with the decoding step.
func discoverFromResponse(t testing.TB, response []byte) bool {
	c, registry := dnsSDArguments{Names: []string{"a"}, RefreshInterval: time.Hour, Type: "SRV"}.buildConfig(), prometheus.NewRegistry()
	d, err := c.NewDiscoverer(sd.DiscovererOptions{Logger: slog.New(slog.DiscardHandler), Metrics: c.NewDiscovererMetrics(registry, sd.NewRefreshMetrics(registry))})
	if err != nil {
		t.Fatal(err)
	}
	lookup := reflect.ValueOf(d.(*dnsDiscoverer).Discoverer).Elem().FieldByName("lookupFn")
	reflect.NewAt(lookup.Type(), lookup.Addr().UnsafePointer()).Elem().Set(reflect.ValueOf(func(string, uint16, *slog.Logger) (*dns.Msg, error) {
		m := new(dns.Msg)
		return m, m.Unpack(response)
	}))
	ctx, cancel := context.WithCancel(t.Context())
	updates, done := make(chan []*targetgroup.Group), make(chan struct{})
	go func() { d.Run(ctx, updates); close(done) }()
	groups := <-updates
	cancel()
	<-done
	return len(groups) > 0 && len(groups[0].Targets) > 0
}

func FuzzDNSResponse(f *testing.F) {
	for _, record := range []string{"SRV 1 1 80 b.a.", "A 10.0.0.1", "MX 1 b.a."} {
		answer, _ := dns.NewRR("a. 1 IN " + record)
		message := new(dns.Msg).SetQuestion("a.", answer.Header().Rrtype).SetEdns0(4096, false)
		message.Answer, message.Compress = []dns.RR{answer}, true
		seed, _ := message.Pack()
		if !discoverFromResponse(f, seed) {
			f.Fatalf("the valid record %s yields no target", record)
		}
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, response []byte) {
		fuzztest.CheckAllocation(t, len(response), func() { discoverFromResponse(t, response) })
	})
}
