package exporter

import (
	"io"
	"net/http"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

// notInUnix are metrics of node_exporter that prometheus.exporter.unix does not have by default,
// as in Alloy.
var notInUnix = []string{
	"go_", "process_", "promhttp_", // about the exporter
	"node_cpu_guest_seconds_total", "node_network_receive_nohandler_total",
	"node_netstat_TcpExt_TCPOFOQueue", "node_netstat_TcpExt_TCPRcvQDrop",
}

// The metrics of this machine have the same names, types and labels as in Debian's node_exporter.
// Additional, newer metrics and labels are allowed.
func TestUnixMatchesNodeExporter(t *testing.T) {
	server, address := findProgram(t, "prometheus-node-exporter", "prometheus-node-exporter"), "127.0.0.1:"+strconv.Itoa(testnet.ReservePort(t))
	var a exportercore.UnixArguments
	a.SetToDefault()
	flags := a.BuildSettings().Flags
	// Debian's build excludes more file systems and interfaces than upstream.
	startServer(t, exec.Command(server, "--web.listen-address="+address, "--no-collector.systemd", "--collector.netdev.device-exclude=",
		"--collector.filesystem.mount-points-exclude="+flags["collector.filesystem.mount-points-exclude"][0],
		"--collector.filesystem.fs-types-exclude="+flags["collector.filesystem.fs-types-exclude"][0]), newDialCheck("tcp", address))

	// Other tests create interfaces and mounts concurrently, so only the series that exist both
	// before and after are compared.
	e := startExporter(t, Unix(), "")
	before := parseFamilies(t, strings.NewReader(e.scrape("")))
	first, second := fetchFamilies(t, address), parseFamilies(t, strings.NewReader(e.scrape("")))
	last := fetchFamilies(t, address)
	for name, theirs := range first {
		if slices.ContainsFunc(notInUnix, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) || last[name] == nil {
			continue
		}
		ours := second[name]
		if ours == nil || ours.GetType() != theirs.GetType() {
			t.Errorf("%s is %s, not %s", name, ours.GetType(), theirs.GetType())
			continue
		}
		if name == "node_exporter_build_info" {
			continue
		}
		labels := collectLabelNames(theirs)
		have, want := collectSeries(ours, labels), collectSeries(theirs, labels)
		for s := range want {
			if !have[s] && collectSeries(last[name], labels)[s] {
				t.Errorf("no %s%s", name, s)
			}
		}
		for s := range have {
			if !want[s] && collectSeries(before[name], labels)[s] && !strings.HasPrefix(name, "node_scrape_collector_") {
				t.Errorf("only divvy has %s%s", name, s)
			}
		}
	}
}

func fetchFamilies(t *testing.T, address string) map[string]*dto.MetricFamily {
	t.Helper()
	response, err := http.Get("http://" + address + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	return parseFamilies(t, response.Body)
}

func parseFamilies(t *testing.T, page io.Reader) map[string]*dto.MetricFamily {
	t.Helper()
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(page)
	if err != nil {
		t.Fatal(err)
	}
	return families
}

func collectLabelNames(f *dto.MetricFamily) map[string]bool {
	out := map[string]bool{}
	for _, m := range f.GetMetric() {
		for _, l := range m.GetLabel() {
			out[l.GetName()] = true
		}
	}
	return out
}

// collectSeries returns the series of a metric, reduced to the given labels.
func collectSeries(f *dto.MetricFamily, labels map[string]bool) map[string]bool {
	out := map[string]bool{}
	for _, m := range f.GetMetric() {
		var text []string
		for _, l := range m.GetLabel() {
			if labels[l.GetName()] {
				text = append(text, l.GetName()+"="+l.GetValue())
			}
		}
		slices.Sort(text)
		out["{"+strings.Join(text, ",")+"}"] = true
	}
	return out
}
