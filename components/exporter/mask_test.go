package exporter

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/divvy-collector/divvy/components/exporter/exportercore"
)

func TestOnlyTheNamedLabelIsMasked(t *testing.T) {
	gauge := prometheus.NewGauge(prometheus.GaugeOpts{Name: "a", Help: "A.", ConstLabels: prometheus.Labels{"db": "shop-1", "err": "AUTH shop-1 failed"}})
	masked := maskLabel(exportercore.NewRegistry("", gauge), "err", redisArguments{Password: "shop-1"})
	want := "# HELP a A.\n# TYPE a gauge\n" + `a{db="shop-1",err="AUTH (redacted) failed"} 0` + "\n"
	if err := testutil.GatherAndCompare(masked, strings.NewReader(want)); err != nil {
		t.Error(err)
	}
}

func TestInstanceHasNoCredentials(t *testing.T) {
	f := func(address, want string) {
		t.Helper()
		if got := exportercore.HideCredentials(address); got != want {
			t.Errorf("got %q; want %q", got, want)
		}
	}
	f("me:hush@cache:11211", "me:(redacted)@cache:11211")
	f("http://cache/?token=hush", "http://cache/?token=(redacted)")
	f("postgresql://db:5432/shop", "postgresql://db:5432/shop")
	f("tcp(db:3306)/", "tcp(db:3306)/")
}

func TestErrorInModulesQuotesNoValue(t *testing.T) {
	_, err := parseBlackboxModules("modules: {m: {prober: http, http: {basic_auth: hunter2}}}")
	if err == nil || strings.Contains(err.Error(), "hunter2") || !strings.Contains(err.Error(), "line 1") {
		t.Errorf("got %v; want the line without the value", err)
	}
}
