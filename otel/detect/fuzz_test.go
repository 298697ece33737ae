package detect

import (
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/divvy-collector/divvy/internal/fuzztest"
)

func FuzzMetadataResponse(f *testing.F) {
	routes, detectors := []fuzztest.Route{
		{Pattern: "/compute ", Body: `{"name":"vm","location":"l","resourceGroupName":"MC_g_shop_l","tagsList":[{"name":"a","value":"b"}]}`},
		{Pattern: "/v1.json", Body: `{"droplet_id":1,"region":"fra1"}`},
		{Pattern: "/hetzner/", Body: "hostname: h\ninstance-id: 1\n"},
		{Pattern: "/ecs/task", Body: `{"Cluster":"c","TaskARN":"arn:aws:ecs:r:1:task/c/7","LaunchType":"FARGATE","Containers":[{"DockerId":"app",
			"Type":"NORMAL","KnownStatus":"RUNNING","LogDriver":"awslogs","LogOptions":{"awslogs-group":"g","awslogs-region":"r","awslogs-stream":"s"}}]}`},
		{Pattern: "/ecs", Body: `{"DockerId":"me"}`},
		{Pattern: "/computeMetadata/", Body: "projects/1/zones/eu-west1-b/instanceGroupManagers/web"},
	}, []string{"azure", "digitalocean", "hetzner", "ecs", "ecs", "gcp"}
	server := fuzztest.StartServer(f, routes...)
	env := texts{"ECS_CONTAINER_METADATA_URI_V4": server.URL + "/ecs"}
	countAttributes := func(t testing.TB, route uint8) int {
		p := &probe{cfg: newConfig().(*Config), log: zap.NewNop(), Machine: Machine{Getenv: func(name string) string { return env[name] }, Metadata: server.URL}}
		p.cfg.Timeout, p.cfg.Detectors = time.Minute, []string{fuzztest.Pick(detectors, route)}
		attributes, err := p.detect(t.Context())
		if err != nil {
			return 0
		}
		return attributes.Len()
	}
	for i, route := range routes {
		if countAttributes(f, uint8(i)) == 0 {
			f.Fatalf("%s finds nothing in the valid responses", detectors[i])
		}
		f.Add(uint8(i), []byte(route.Body))
	}
	f.Fuzz(func(t *testing.T, route uint8, body []byte) {
		defer server.Replace(route, body)()
		fuzztest.CheckAllocation(t, len(body), func() { countAttributes(t, route) })
	})
}
