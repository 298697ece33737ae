package resourcedetection

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

func FuzzMetadataResponse(f *testing.F) {
	routes, detectors := []fuzztest.Route{
		{Pattern: "/compute ", Body: `{"name":"vm","location":"l","resourceGroupName":"MC_g_shop_l","tagsList":[{"name":"a","value":"b"}]}`},
		{Pattern: "/metadata/v1.json", Body: `{"droplet_id":1,"instance_id":"i","cloud_name":"upcloud","region":"fra1"}`},
		{Pattern: "/hetzner/", Body: "hostname: h\ninstance-id: 1\n"},
		{Pattern: "/ecs/task", Body: `{"Cluster":"c","TaskARN":"arn:aws:ecs:r:1:task/c/7","LaunchType":"FARGATE","Containers":[{"DockerId":"app",
			"Type":"NORMAL","KnownStatus":"RUNNING","LogDriver":"awslogs","LogOptions":{"awslogs-group":"g","awslogs-region":"r","awslogs-stream":"s"}}]}`},
		{Pattern: "/ecs", Body: `{"DockerId":"me"}`},
		{Pattern: "/computeMetadata/", Body: "projects/1/zones/eu-west1-b/instanceGroupManagers/web"},
		{Pattern: "/instance-identity/", Body: `{"region":"r","accountId":"1","instanceId":"i","pendingTime":"2020-01-01T00:00:00Z"}`},
		{Pattern: "/api/token", Body: "t"},
		{Pattern: "/tags/instance ", Body: "a\nb"},
		{Pattern: "/meta-data/", Body: "h"},
		{Pattern: "/version", Body: `{"gitVersion":"v1.33.1-eks-1"}`},
		{Pattern: "/info", Body: `{"Name":"h","OSType":"linux","Swarm":{"NodeAddr":"10.0.0.1"},"DefaultAddressPools":[{"Base":"10.0.0.0/8"}]}`},
		{Pattern: "/_ping", Body: "OK"},
		{Pattern: "/nodes/", Body: `{"metadata":{"uid":"u"}}`},
		{Pattern: "/kubeadm-config", Body: `{"data":{"ClusterConfiguration":"clusterName: shop\n"}}`},
		{Pattern: "/kube-system", Body: `{"metadata":{"uid":"u"}}`},
		{Pattern: "/v1/token", Body: "t"},
		{Pattern: "/v1/instance", Body: `{"id":1,"label":"h","region":"r"}`},
		{Pattern: "/openstack/", Body: `{"uuid":"u","hostname":"h","meta":{"a":"b"}}`},
		{Pattern: "/opc/", Body: `{"id":"i","regionInfo":{"realmKey":"oc1"},"metadata":{"oke-cluster-display-name":"c"}}`},
		{Pattern: "/conf ", Body: `{"id":"i","image":{"id":"7"},"location":{"zone_id":"fr-par-1"}}`},
		{Pattern: "/agent/self", Body: `{"Config":{"NodeName":"h","NodeID":"i"},"Meta":{"a":"b"}}`},
		{Pattern: "/cluster/status", Body: `{"status":{"infrastructureName":"c","platformStatus":{"type":"AWS","aws":{"region":"r"}}}}`},
		{Pattern: "/v1.json", Body: `{"instance-v2-id":"u","region":{"regioncode":"EWR"}}`},
	}, []string{"azure aks", "digitalocean upcloud", "hetzner", "ecs", "ecs", "gcp", "ec2 eks", "ec2", "ec2", "ec2 eks alibaba_ecs tencent_cvm", "eks", "docker", "docker", "kubernetes_node", "kubeadm", "kubeadm",
		"akamai", "akamai", "nova", "oraclecloud", "scaleway", "consul", "openshift", "vultr"}
	server := fuzztest.StartServer(f, routes...)
	server.DisableKeepAlives = true // each detection in EC2 has a new transport
	f.Setenv("AWS_EC2_METADATA_DISABLED", "")
	f.Setenv("DOCKER_CERT_PATH", "")
	redirectAWS(f, server.URL)
	env := stringMap{
		"ECS_CONTAINER_METADATA_URI_V4": server.URL + "/ecs", "DOCKER_HOST": strings.Replace(server.URL, "http", "tcp", 1),
		"KUBERNETES_SERVICE_HOST": "127.0.0.1", "K8S_NODE_NAME": "n",
	}
	machine := Machine{
		Getenv: func(name string) string { return env[name] }, Metadata: server.URL,
		AlibabaMetadata: server.URL, ScalewayMetadata: server.URL, TencentMetadata: server.URL,
		Kubernetes: func(string) (*rest.Config, error) { return &rest.Config{Host: server.URL}, nil },
	}
	countAttributes := func(t testing.TB, route uint8) int {
		p := &detection{cfg: newConfig().(*Config), log: zap.NewNop(), Machine: machine}
		p.cfg.Timeout = time.Minute
		p.cfg.Detectors = strings.Fields(fuzztest.Pick(detectors, route))
		p.cfg.Strict = true
		p.cfg.EC2.Tags, p.cfg.EC2.Attempts = []*regexp.Regexp{regexp.MustCompile("^a$")}, 1
		p.cfg.Nova.Labels, p.cfg.Consul.Meta = p.cfg.EC2.Tags, []string{"a"}
		p.cfg.Consul.Address = server.URL
		p.cfg.OpenShift.Address = server.URL
		p.cfg.OpenShift.Token = "t"
		attributes, err := p.runDetectors(t.Context())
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
