package resourcedetection

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
)

// redirectAWS gives the SDK static credentials and sends all its requests to a test server.
func redirectAWS(t testing.TB, endpoint string) {
	for name, value := range (stringMap{
		"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_PROFILE": "", "AWS_DEFAULT_PROFILE": "", "AWS_MAX_ATTEMPTS": "1",
		"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull, "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS": "false",
		"AWS_ENDPOINT_URL": endpoint, "AWS_ENDPOINT_URL_EC2": endpoint, "AWS_EC2_METADATA_SERVICE_ENDPOINT": endpoint,
	}) {
		t.Setenv(name, value)
	}
}

// serveEC2API describes the instance i-1 in eu-west-1, and rejects all other requests.
func serveEC2API(w http.ResponseWriter, r *http.Request) {
	const team, cluster = "<item><key>team</key><value>shop</value></item>", "<item><key>kubernetes.io/cluster/prod</key><value>owned</value></item>"
	action := r.FormValue("Action")
	tagsRequest := action == "DescribeTags" && r.FormValue("Filter.1.Name") == "resource-id" && r.FormValue("Filter.1.Value.1") == "i-1"
	switch {
	case !strings.Contains(r.Header.Get("Authorization"), "/eu-west-1/ec2/"):
		w.WriteHeader(http.StatusForbidden)
	case tagsRequest && r.FormValue("NextToken") == "":
		fmt.Fprint(w, "<DescribeTagsResponse><tagSet>"+team+"<item><key>Name</key></item></tagSet><nextToken>2</nextToken></DescribeTagsResponse>")
	case tagsRequest:
		fmt.Fprint(w, "<DescribeTagsResponse><tagSet>"+cluster+"</tagSet></DescribeTagsResponse>")
	case action == "DescribeInstances" && r.FormValue("InstanceId.1") == "i-1":
		fmt.Fprint(w, "<DescribeInstancesResponse><reservationSet><item><ownerId>2</ownerId><instancesSet><item><tagSet>"+team+cluster+"</tagSet></item></instancesSet></item></reservationSet></DescribeInstancesResponse>")
	default:
		w.WriteHeader(http.StatusForbidden)
	}
}

func TestTagsComeFromEC2APIIfMetadataHasNone(t *testing.T) {
	api := httptest.NewServer(http.HandlerFunc(serveEC2API))
	defer api.Close()
	f := func(settings string, responses stringMap, want string) {
		t.Helper()
		all := stringMap{"/version": `{"gitVersion": "v1.33.1-eks-7"}`, "/hostname": "h"}
		maps.Copy(all, responses)
		var got []string
		env := stringMap{"KUBERNETES_SERVICE_HOST": "x", "NODE": "n1", "AWS_ENDPOINT_URL_EC2": api.URL}
		for attribute := range strings.FieldsSeq(detectWithServer(t, settings, env, all)) {
			if !strings.HasPrefix(attribute, "host.") && !strings.HasPrefix(attribute, "cloud.p") && !strings.HasPrefix(attribute, "cloud.region") {
				got = append(got, attribute)
			}
		}
		if got := strings.Join(got, " "); got != want {
			t.Errorf("%s:\n got %s\nwant %s", settings, got, want)
		}
	}
	const document = `{"accountId": "1", "region": "eu-west-1", "instanceId": "i-1"}`
	noTags, denied := stringMap{"/document": document}, stringMap{"/document": strings.Replace(document, "i-1", "i-2", 1)}
	const ec2 = "detectors: [ec2], ec2: {tags: [^te, ^kube]"
	f(ec2+"}", noTags, "cloud.account.id:1 ec2.tag.kubernetes.io/cluster/prod:owned ec2.tag.team:shop")
	f(ec2+"}", stringMap{"/document": document, "/tags/instance": "team", "/instance/team": "local"}, "cloud.account.id:1 ec2.tag.team:local")
	f(ec2+", tags_from_imds: true}", noTags, "cloud.account.id:1")
	f(ec2+"}", denied, "cloud.account.id:1")

	const eks = "detectors: [eks], eks: {resource_attributes: {k8s.cluster.name: {enabled: true}, cloud.account.id: {enabled: true}}"
	node := stringMap{"/nodes/n1": `{"spec": {"providerID": "aws:///eu-west-1b/i-1"}}`}
	f(eks+"}", noTags, "cloud.account.id:1 k8s.cluster.name:prod")
	f(eks+"}", stringMap{"/document": document, "/aws:eks:cluster-name": "local"}, "cloud.account.id:1 k8s.cluster.name:local")
	f(eks+"}", denied, "cloud.account.id:1")
	f(eks+", node_from_env_var: NODE}", node, "cloud.account.id:2 k8s.cluster.name:prod")
	f(eks+"}", node, "")
}

func TestClusterNameIsFoundInEachTag(t *testing.T) {
	f := func(tags stringMap, want string) {
		t.Helper()
		if got := findClusterName(tags); got != want {
			t.Errorf("%v: got %q, want %q", tags, got, want)
		}
	}
	f(stringMap{"aws:eks:cluster-name": "a", "eks:cluster-name": "b", "kubernetes.io/cluster/c": "owned"}, "a")
	f(stringMap{"eks:cluster-name": "b", "kubernetes.io/cluster/c": "owned"}, "b")
	f(stringMap{"kubernetes.io/cluster/c": "owned"}, "c")
	f(stringMap{"Name": "d"}, "")
}

func TestProviderIDHasRegionAndInstance(t *testing.T) {
	f := func(text string, want instance) {
		t.Helper()
		if got, err := parseProviderID(text); got != want || (err != nil) != (want == instance{}) {
			t.Errorf("%s: got %v, %v", text, got, err)
		}
	}
	f("aws:///us-gov-west-1a/i-0a", instance{id: "i-0a", region: "us-gov-west-1"})
	f("aws:///us-west-2-lax-1a/i-0a", instance{id: "i-0a", region: "us-west-2"})
	f("aws:///us-west-2a/0123/fargate-ip-10-0-0-1", instance{})
	f("", instance{})
}
