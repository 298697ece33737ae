package resourcedetection

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"runtime"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/confmap"
	"go.uber.org/zap"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"
)

type stringMap = map[string]string

// detectWithServer runs detectors with the given environment against a test server, which selects a
// response by the suffix of the path. SERVER in a variable stands for its address.
func detectWithServer(t *testing.T, settings string, env, responses stringMap) string {
	t.Helper()
	t.Setenv("AWS_EC2_METADATA_DISABLED", "")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for end, page := range responses {
			if strings.HasSuffix(r.URL.Path, end) {
				io.WriteString(w, page)
				return
			}
		}
		http.NotFound(w, r)
	}))
	defer server.Close()
	redirectAWS(t, cmp.Or(env["AWS_ENDPOINT_URL_EC2"], server.URL))
	return strings.ReplaceAll(runDetectors(t, settings, Machine{
		Getenv: func(name string) string {
			return strings.ReplaceAll(env[name], "SERVER", server.Listener.Addr().String())
		},
		Metadata: server.URL, AlibabaMetadata: server.URL, ScalewayMetadata: server.URL, TencentMetadata: server.URL,
		Kubernetes: func(string) (*rest.Config, error) { return &rest.Config{Host: server.URL}, nil },
	}), server.URL, "")
}

// runDetectors returns the detected attributes, or the error, as text.
func runDetectors(t *testing.T, settings string, machine Machine) string {
	t.Helper()
	p := &detection{cfg: newConfig().(*Config), log: zap.NewNop(), Machine: machine}
	p.cfg.Timeout = time.Minute
	var m map[string]any
	if err := yaml.Unmarshal([]byte("{"+settings+"}"), &m); err != nil {
		t.Fatal(err)
	}
	if err := confmap.NewFromStringMap(m).Unmarshal(p.cfg); err != nil {
		t.Fatal(err)
	}
	attributes, err := p.runDetectors(t.Context())
	if err != nil {
		return err.Error()
	}
	return strings.TrimSuffix(strings.TrimPrefix(fmt.Sprint(attributes.AsRaw()), "map["), "]")
}

func TestDetectorsDescribeTheirPlatforms(t *testing.T) {
	f := func(settings string, env, responses stringMap, want string) {
		t.Helper()
		if got := detectWithServer(t, settings, env, responses); got != want {
			t.Errorf("%s:\n got %s\nwant %s", settings, got, want)
		}
	}
	pod := stringMap{"KUBERNETES_SERVICE_HOST": "x", "K8S_NODE_NAME": "n1"}
	f("detectors: [env, system], system: {hostname_sources: [os], resource_attributes: {host.arch: {enabled: true}, os.type: {enabled: false}}}",
		stringMap{"OTEL_RESOURCE_ATTRIBUTES": "host.name=first, team = a%2Cb,"}, nil, "host.arch:"+runtime.GOARCH+" host.name:first team:a,b")
	f("detectors: [docker]", stringMap{"DOCKER_HOST": "tcp://SERVER"}, stringMap{"/_ping": "OK", "/info": `{"Name": "h", "OSType": "linux"}`}, "host.name:h os.type:linux")
	f("detectors: [eks, ec2], ec2: {tags: [^te]}", pod, stringMap{
		"/version": `{"gitVersion": "v1.33.1-eks-7"}`, "/hostname": "h", "/tags/instance": "team\nName", "/instance/team": "shop",
		"/document": `{"accountId": "1", "region": "r", "availabilityZone": "z", "instanceId": "i", "imageId": "ami", "instanceType": "t3"}`,
	}, "cloud.account.id:1 cloud.availability_zone:z cloud.platform:aws_eks cloud.provider:aws cloud.region:r ec2.tag.team:shop host.id:i host.image.id:ami host.name:h host.type:t3")
	f("detectors: [ecs]", stringMap{"ECS_CONTAINER_METADATA_URI_V4": "http://SERVER/v4"}, stringMap{
		"/v4": `{"DockerId": "me"}`, "/task": `{"Cluster": "c", "TaskARN": "arn:aws:ecs:r:1:task/c/7", "LaunchType": "FARGATE", "Containers": [{"DockerId": "app",
			"Type": "NORMAL", "KnownStatus": "RUNNING", "LogDriver": "awslogs", "LogOptions": {"awslogs-group": "g", "awslogs-region": "r", "awslogs-stream": "s"}}]}`,
	}, "aws.ecs.cluster.arn:arn:aws:ecs:r:1:cluster/c aws.ecs.launchtype:fargate aws.ecs.task.arn:arn:aws:ecs:r:1:task/c/7 aws.ecs.task.id:7 "+
		"aws.log.group.arns:[arn:aws:logs:r:1:log-group:g] aws.log.group.names:[g] aws.log.stream.arns:[arn:aws:logs:r:1:log-group:g:log-stream:s] aws.log.stream.names:[s] "+
		"cloud.account.id:1 cloud.platform:aws_ecs cloud.provider:aws cloud.region:r")
	f("detectors: [aks, azure], aks: {resource_attributes: {k8s.cluster.name: {enabled: true}}}", pod,
		stringMap{"/compute": `{"name": "vm", "zone": "1", "location": "l", "vmId": "i", "resourceGroupName": "MC_g_shop_l"}`},
		"azure.resourcegroup.name:MC_g_shop_l azure.vm.name:vm cloud.platform:azure.aks cloud.provider:azure cloud.region:l host.id:i host.name:vm k8s.cluster.name:shop")
	google := stringMap{
		"/project-id": "p", "/id": "7", "/name": "vm", "/zone": "projects/1/zones/eu-west1-b", "/region": "projects/1/regions/eu-west1",
		"/cluster-location": "eu-west1", "/cluster-name": "shop", "/created-by": "projects/1/regions/eu-west1/instanceGroupManagers/web",
	}
	f("detectors: [gcp]", nil, google, "cloud.account.id:p cloud.availability_zone:eu-west1-b cloud.platform:gcp_compute_engine cloud.provider:gcp cloud.region:eu-west1 "+
		"gcp.gce.instance.group_manager.name:web gcp.gce.instance.group_manager.region:eu-west1 host.id:7 host.name:vm")
	f("detectors: [gcp]", pod, google, "cloud.account.id:p cloud.platform:gcp_kubernetes_engine cloud.provider:gcp cloud.region:eu-west1 host.id:7 host.name:vm k8s.cluster.name:shop")
	f("detectors: [gcp]", stringMap{"K_CONFIGURATION": "c", "K_SERVICE": "s"}, google, "cloud.account.id:p cloud.platform:gcp_cloud_run cloud.provider:gcp cloud.region:eu-west1 faas.instance:7 faas.name:s")
	f("detectors: [hetzner]", nil, stringMap{"/metadata": "hostname: h\ninstance-id: 123456789\nregion: eu\n"},
		"cloud.platform:hetzner.cloud_server cloud.provider:hetzner cloud.region:eu host.id:123456789 host.name:h")
	f("detectors: [digitalocean]", nil, stringMap{"/v1.json": `{"droplet_id": 123456789, "region": "fra1"}`}, "cloud.provider:digitalocean cloud.region:fra1 host.id:123456789")
	f("detectors: [heroku, lambda]", stringMap{"HEROKU_DYNO_ID": "d", "AWS_LAMBDA_FUNCTION_NAME": "f", "AWS_LAMBDA_LOG_GROUP_NAME": "g", "AWS_LAMBDA_LOG_STREAM_NAME": "s"}, nil,
		"aws.log.group.names:[g] aws.log.stream.names:[s] cloud.platform:aws_lambda cloud.provider:heroku faas.instance:s faas.name:f service.instance.id:d")
	f("detectors: [kubeadm, kubernetes_node]", pod, stringMap{
		"/nodes/n1": `{"metadata": {"uid": "n"}}`, "/kube-system": `{"metadata": {"uid": "c"}}`, "/kubeadm-config": `{"data": {"ClusterConfiguration": "clusterName: shop"}}`,
	}, "k8s.cluster.name:shop k8s.cluster.uid:c k8s.node.name:n1 k8s.node.uid:n")

	f("detectors: [aks, azure, digitalocean, ec2, ecs, eks, gcp, heroku, hetzner, lambda]", nil, nil, "")
	f("detectors: [ecs], fail_on_missing_metadata: true", nil, nil, "run the detector ecs: this is another platform")
	f("detectors: [kubernetes_node]", nil, nil, "run the detector kubernetes_node: the variable K8S_NODE_NAME is empty; set it to spec.nodeName of the pod")
}

func FuzzEnvEscapingRoundTrip(f *testing.F) {
	f.Add("a=b, c%")
	f.Fuzz(func(t *testing.T, value string) {
		read := func(text string) (attributeMap, error) {
			return (&detection{Getenv: func(string) string { return text }}).detectEnv(t.Context())
		}
		_, _ = read(value)
		if got, err := read("key=" + url.QueryEscape(value)); err != nil || got["key"] != value {
			t.Errorf("got %q, %v", got, err)
		}
	})
}
