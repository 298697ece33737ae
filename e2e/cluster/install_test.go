package cluster

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/e2e/cluster/counts"
)

func TestInstallMissesAndDoublesNothing(t *testing.T) {
	runBesideScaling(t)
	f := func(name string, controller values) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			apps := newFixture(t, "install-"+name+"-apps")
			r := newRelease(t, "install-"+name, apps, countedPartsOnly, controller)
			r.sources = apps.startApps(workers...)
			r.listTargets(r.addTargets(smallTargets), smallTargets.targets)

			r.setOutage(true)
			r.install()
			r.waitForScrapes(1)

			r.setOutage(false)
			r.checkCounts(crash{})
		})
	}
	f("daemonset", daemonSet)
	f("deployment", deployment)
}

func TestDefaultPartsDeliver(t *testing.T) {
	runBesideScaling(t)
	apps := newFixture(t, "defaults-apps")
	// A scrape of the API server is expensive.
	r := newRelease(t, "defaults", apps, values{"metrics.scrapeInterval": "15s"})
	r.install()

	apps.createJob("with-events", 1)
	r.sendOTLP()

	f := func(part, text string) {
		t.Helper()
		if err := poll(time.Minute, func() error { return r.searchReceiver(text) }); err != nil {
			t.Errorf("%s: look for %q at the receiver: %v", part, text, err)
		}
	}
	f("kubelet", `"kubelet_running_pods"`)
	f("cAdvisor", `"container_cpu_usage_seconds_total"`)
	f("API server", `"apiserver_request_total"`)
	f("hosts", `"node_memory_MemTotal_bytes"`)
	f("events", "Created pod: with-events")
	f("OTLP metrics", `"sent_by_otlp"`)
	f("OTLP logs", "a line sent by OTLP")
}

// searchReceiver returns an error unless the receiver has a series or a line with the text.
func (r *release) searchReceiver(text string) error {
	var isFound bool
	if err := api.get(r.receiver.proxyPath(counts.Port, "/has?text="+url.QueryEscape(text)), &isFound); err != nil {
		return err
	}

	if !isFound {
		return errors.New("it has not arrived")
	}
	return nil
}

// sendOTLP sends a sample and a line to the chart's Service for OTLP over HTTP.
func (r *release) sendOTLP() {
	r.t.Helper()
	now := strconv.FormatInt(time.Now().UnixNano(), 10)
	metric := object{"name": "sent_by_otlp", "gauge": object{"dataPoints": []object{{"timeUnixNano": now, "asDouble": 1}}}}
	record := object{"timeUnixNano": now, "body": object{"stringValue": "a line sent by OTLP"}}

	requests := map[string]object{
		"metrics": {"resourceMetrics": []object{{"scopeMetrics": []object{{"metrics": []object{metric}}}}}},
		"logs":    {"resourceLogs": []object{{"scopeLogs": []object{{"logRecords": []object{record}}}}}},
	}
	for signal, request := range requests {
		path := fmt.Sprintf("/api/v1/namespaces/%s/services/divvy-otlp:4318/proxy/v1/%s", r.namespace, signal)
		r.must(api.post(path, request))
	}
}
