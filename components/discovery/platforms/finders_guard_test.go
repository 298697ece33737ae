package platforms

import (
	"context"
	"encoding/json"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/discovery"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// listVariants returns copies of a valid response in each of which one value is null, or one
// element of XML is missing.
func listVariants(body string) (variants []string) {
	for _, tag := range regexp.MustCompile(`<(\w+)>`).FindAllStringSubmatchIndex(body, -1) {
		_, after, _ := strings.Cut(body[tag[1]:], "</"+body[tag[2]:tag[3]]+">")
		variants = append(variants, body[:tag[0]]+after)
	}
	for _, separator := range regexp.MustCompile(`":|\[`).FindAllStringIndex(body, -1) {
		var value json.RawMessage
		if before, after := body[:separator[1]], body[separator[1]:]; json.NewDecoder(strings.NewReader(after)).Decode(&value) == nil {
			variants = append(variants, before+"null"+strings.TrimPrefix(after, string(value)))
		}
	}
	return variants
}

// These discoverers read responses in goroutines of their own, where a panic ends the test.
func TestMissingFieldsOfAWSAndAzureDoNotEndTheProcess(t *testing.T) {
	isolateCloudClients(t)
	for _, r := range append(startAWSRegistries(t), startAzure(t, "")) {
		for i, route := range r.server.Routes {
			for _, body := range listVariants(route.Body) {
				r.refreshWith(t, uint8(i), []byte(body))
			}
		}
	}
}

func TestIncompleteResponsesOfAWSAndAzureHaveTargets(t *testing.T) {
	isolateCloudClients(t)
	f := func(r *fuzzedRegistry, route uint8, old, replacement string, label model.LabelName, want model.LabelValue) {
		t.Helper()
		_, failure := r.refreshWith(t, route, []byte(strings.ReplaceAll(r.server.Routes[route].Body, old, replacement)))
		for _, target := range r.groups[0].Targets {
			if failure == "" && target[label] == want {
				return
			}
		}
		t.Errorf("no target has %s=%q: %v %s", label, want, r.groups[0].Targets, failure)
	}
	f(startECS(t, ""), 0, "service:web", "batch", "__meta_ecs_task_group", "batch")
	f(startECS(t, ""), 1, "clusters", "failures", "__meta_ecs_cluster", "shop")
	f(startECS(t, `clusters = ["shop"]`), 1, `"b"`, `"c"`, "__meta_ecs_tag_cluster_a", "c")
	f(startMSK(t, ""), 0, "openMonitoring", "other", "__meta_msk_cluster_jmx_exporter_enabled", "false")
	f(startAzure(t, ""), 0, `"a":"b"`, `"a":null,"c":"null"`, "__meta_azure_machine_tag_c", "null")
	f(startAzure(t, `refresh_interval = "300ms"`), 1, "10.0.0.1", "10.0.0.9", "__address__", "10.0.0.9:80")
}

// Without a region in the arguments, the discoverer is made later and in another place.
func TestProviderRepairsResponsesOfAWS(t *testing.T) {
	isolateCloudClients(t)
	t.Setenv("AWS_REGION", "eu-west-1")
	server := fuzztest.StartServer(t, newRoute("/v2/clusters", `{"clusterInfoList":[{"clusterArn":"c"}]}`),
		newRoute("/nodes", `{"nodeInfoList":[{"brokerNodeInfo":{"endpoints":["b"]}}]}`))
	for _, region := range []string{"", `region = "eu-west-1"`} {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		found := false
		p, err := discovery.New(discovery.Config{
			Source: parseConfig[AWS](t, server, `role = "msk"; access_key = "a"; secret_key = "s"; endpoint = "URL"; `+region),
			Log:    slog.New(slog.DiscardHandler), Registry: prometheus.NewRegistry(),
			Publish: func(targets []telemetry.Target) {
				if found = len(targets) == 1; found {
					cancel()
				}
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		p.Run(ctx)
		cancel()
		if !found {
			t.Errorf("no target is found with %q: %v", region, p.Problems())
		}
	}
}

func TestElastiCacheFindsBothTypesOfCache(t *testing.T) {
	isolateCloudClients(t)
	r := startElastiCache(t)

	found := map[model.LabelValue]bool{}
	for _, target := range r.groups[0].Targets {
		found[target["__meta_elasticache_deployment_option"]] = true
	}
	if len(r.groups) != 1 || !found["node"] || !found["serverless"] {
		t.Errorf("got %d groups and the types %v", len(r.groups), found)
	}
}

func TestOddEntryOfAServerCostsNoOther(t *testing.T) {
	isolateCloudClients(t)
	f := func(r *fuzzedRegistry, route uint8, old, replacement string) {
		t.Helper()
		want, _ := r.refresh(t)
		body := strings.Replace(r.server.Routes[route].Body, old, replacement, 1)
		if got, failure := r.refreshWith(t, route, []byte(body)); got != want || failure != "" {
			t.Errorf("%s: got %d targets and %q; want %d", replacement, got, failure, want)
		}
	}
	const onHost = `[{"Spec":{"Name":"agent"},"Endpoint":{"VirtualIPs":[{"NetworkID":"host"}]}},`
	const withPrefix = `[{"Id":"v6","IPAM":{"Config":[{"Subnet":"fd00::/64","Gateway":"fd00::1/64"}]}},`
	docker := startDockerRegistries(t)
	containers, services := docker[0], docker[2]
	f(services, 0, "[", onHost)
	f(services, 0, `"VirtualIPs":[`, `"VirtualIPs":[{"NetworkID":"host","Addr":""},`)
	f(services, 1, "[", withPrefix)
	f(containers, 1, "[", withPrefix)
	f(startAzure(t, ""), 1, `"ipConfigurations":[`, `"ipConfigurations":[{"properties":{}},`)
}
