package resourcedetection

import (
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// serveWithHeaders serves documents by "METHOD URI", or by "METHOD URI Header: value" where
// the real service requires a header.
func serveWithHeaders(documents stringMap) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		for route, body := range documents {
			header, ok := strings.CutPrefix(route+" ", r.Method+" "+r.RequestURI+" ")
			if name, value, _ := strings.Cut(strings.TrimSpace(header), ": "); ok && r.Header.Get(name) == value {
				io.WriteString(w, body)
				return
			}
		}
		http.NotFound(w, r)
	}
}

// writeFiles returns a new root directory with these files.
func writeFiles(t *testing.T, files stringMap) string {
	root := t.TempDir()
	for name, content := range files {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func TestDetectorsReadMetadataServices(t *testing.T) {
	f := func(settings string, documents stringMap, want string) {
		t.Helper()
		server := httptest.NewServer(serveWithHeaders(documents))
		defer server.Close()
		m := Machine{Metadata: server.URL, AlibabaMetadata: server.URL, ScalewayMetadata: server.URL, TencentMetadata: server.URL}
		if got := runDetectors(t, strings.ReplaceAll(settings, "SERVER", server.URL), m); strings.ReplaceAll(got, server.URL, "") != want {
			t.Errorf("%s:\n got %s\nwant %s", settings, got, want)
		}
	}
	// values returns documents whose content is the last element of their path.
	values := func(header, paths string) stringMap {
		documents := stringMap{}
		for path := range strings.FieldsSeq(paths) {
			documents["GET /latest/meta-data/"+path+header] = filepath.Base(path)
		}
		return documents
	}
	f("detectors: [akamai]", stringMap{"PUT /v1/token Metadata-Token-Expiry-Seconds: 300": "t\n", "GET /v1/instance Metadata-Token: t": `{"id": 123456789, "label": "h", "region": "us-ord"}`},
		"cloud.provider:akamai_cloud cloud.region:us-ord host.id:123456789 host.name:h")
	alibaba := values(" X-aliyun-ecs-metadata-token: t", "owner-account-id region-id zone-id instance-id hostname image-id instance/instance-type")
	alibaba["PUT /latest/api/token X-aliyun-ecs-metadata-token-ttl-seconds: 300"] = "t"
	f("detectors: [alibaba_ecs]", alibaba, "cloud.account.id:owner-account-id cloud.availability_zone:zone-id cloud.platform:alibaba_cloud_ecs cloud.provider:alibaba_cloud "+
		"cloud.region:region-id host.id:instance-id host.image.id:image-id host.name:hostname host.type:instance-type")
	f("detectors: [tencent_cvm]", values("", "app-id placement/region placement/zone instance-id instance-name instance/image-id instance/instance-type"),
		"cloud.account.id:app-id cloud.availability_zone:zone cloud.platform:tencent_cloud_cvm cloud.provider:tencent_cloud "+
			"cloud.region:region host.id:instance-id host.image.id:image-id host.name:instance-name host.type:instance-type")
	f("detectors: [nova], nova: {labels: [^te]}", stringMap{
		"GET /openstack/latest/meta_data.json": `{"uuid": "u", "hostname": "h", "availability_zone": "z", "meta": {"team": "shop", "other": "x"}}`, "GET /latest/meta-data/instance-type": "m1",
	}, "cloud.availability_zone:z cloud.platform:openstack_nova cloud.provider:openstack host.id:u host.name:h host.type:m1 openstack.nova.meta.team:shop")
	f("detectors: [oraclecloud]", stringMap{"GET /opc/v2/instance/ Authorization: Bearer Oracle": `{"id": "i", "displayName": "h", "shape": "s", "canonicalRegionName": "r",
		"availabilityDomain": "z", "regionInfo": {"realmKey": "oc1"}, "metadata": {"oke-cluster-display-name": "shop"}}`},
		"cloud.availability_zone:z cloud.platform:oracle_cloud_oke cloud.provider:oracle_cloud cloud.region:r host.id:i host.name:h host.type:s k8s.cluster.name:shop oracle_cloud.realm:oc1")
	f("detectors: [scaleway], scaleway: {resource_attributes: {host.image.id: {enabled: false}}}", stringMap{"GET /conf?format=json": `{"id": "i", "name": "h", "organization": "o",
		"commercial_type": "t", "image": {"id": "7", "name": "debian"}, "location": {"zone_id": "fr-par-1"}}`},
		"cloud.account.id:o cloud.availability_zone:fr-par-1 cloud.platform:scaleway_cloud_compute cloud.provider:scaleway_cloud cloud.region:fr-par host.id:i host.image.name:debian host.name:h host.type:t")
	f("detectors: [upcloud]", stringMap{"GET /metadata/v1.json": `{"cloud_name": "upcloud", "instance_id": "i", "hostname": "h", "region": "de-fra1"}`},
		"cloud.provider:upcloud cloud.region:de-fra1 host.id:i host.name:h")
	f("detectors: [upcloud]", stringMap{"GET /metadata/v1.json": `{"droplet_id": 1, "hostname": "h"}`}, "")
	f("detectors: [vultr]", stringMap{"GET /v1.json": `{"instanceid": "1", "instance-v2-id": "u", "hostname": "h", "region": {"regioncode": "EWR"}}`},
		"cloud.provider:vultr cloud.region:ewr host.id:u host.name:h")
	f("detectors: [consul], consul: {address: 'SERVER', datacenter: eu, namespace: ns, token: t, meta: [rack, none]}",
		stringMap{"GET /v1/agent/self?dc=eu&ns=ns X-Consul-Token: t": `{"Config": {"NodeName": "h", "NodeID": "i", "Datacenter": "eu"}, "Meta": {"rack": "r1", "other": "x"}}`},
		"cloud.region:eu host.id:i host.name:h rack:r1")

	f("detectors: [akamai, alibaba_ecs, nova, oraclecloud, scaleway, tencent_cvm, upcloud, vultr]", nil, "")
}

func TestFailOnMissingMetadataAffectsOnlyItsDetector(t *testing.T) {
	names := []string{"alibaba_ecs", "ec2", "nova", "tencent_cvm", "upcloud", "vultr"}
	for _, name := range names {
		got := detectWithServer(t, fmt.Sprintf("detectors: [%s], %s: {fail_on_missing_metadata: true}", strings.Join(names, ","), name), nil, nil)
		if !strings.HasPrefix(got, "run the detector "+name+": this is another platform") || strings.Count(got, "run the detector") != 1 {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestDetectorsReadAgentFiles(t *testing.T) {
	f := func(files stringMap, want string) {
		t.Helper()
		if got := runDetectors(t, "detectors: [dynatrace, elasticbeanstalk]", Machine{Root: writeFiles(t, files)}); got != want {
			t.Errorf("\n got %s\nwant %s", got, want)
		}
	}
	f(nil, "")
	f(stringMap{"var/lib/dynatrace/enrichment/dt_host_metadata.properties": "dt.entity.host=HOST-1\r\nbroken\nother=x\nhost.name=a=b"}, "dt.entity.host:HOST-1 host.name:a=b")
	f(stringMap{"var/elasticbeanstalk/xray/environment.conf": `{"deployment_id": 23, "version_label": "v1", "environment_name": "prod"}`},
		"cloud.platform:aws_elastic_beanstalk cloud.provider:aws deployment.environment:prod service.instance.id:23 service.version:v1")
}

func TestOpenShiftUsesServiceAccountByDefault(t *testing.T) {
	const route = "GET /apis/config.openshift.io/v1/infrastructures/cluster/status Authorization: Bearer "
	server := httptest.NewTLSServer(serveWithHeaders(stringMap{
		route + "pod": `{"status": {"infrastructureName": "shop", "platformStatus": {"type": "AWS", "aws": {"region": "EU-1"}}}}`,
		route + "own": `{"status": {"infrastructureName": "other", "platformStatus": {"type": "BareMetal"}}}`,
	}))
	defer server.Close()
	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	pod := Machine{
		Getenv: func(name string) string {
			return stringMap{"KUBERNETES_SERVICE_HOST": host, "KUBERNETES_SERVICE_PORT": port}[name]
		},
		Root: writeFiles(t, stringMap{serviceAccountDir + "token": "pod\n", serviceAccountDir + "ca.crt": string(ca)}),
	}
	outside := Machine{Getenv: func(string) string { return "" }, Root: t.TempDir()}
	f := func(block string, m Machine, want string) {
		t.Helper()
		if got := runDetectors(t, "detectors: [openshift], openshift: {"+block+"}", m); got != want {
			t.Errorf("%s:\n got %s\nwant %s", block, got, want)
		}
	}
	f("", pod, "cloud.platform:aws_openshift cloud.provider:aws cloud.region:eu-1 k8s.cluster.name:shop")
	f("", outside, "")
	f(fmt.Sprintf("address: %q, token: own, tls: {ca_pem: %q}", server.URL, ca), outside, "k8s.cluster.name:other")
}
