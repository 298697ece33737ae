package remote

import (
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/components/componenttest"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// setAWSSettings replaces the AWS settings with a configuration file and variables NAME=value.
func setAWSSettings(t *testing.T, file string, variables ...string) {
	t.Helper()
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
			_ = os.Unsetenv(name)
		}
	}
	path := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, variable := range append(variables, "AWS_CONFIG_FILE="+path, "AWS_SHARED_CREDENTIALS_FILE="+os.DevNull, "AWS_EC2_METADATA_DISABLED=true") {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
}

// The requests are built but not sent.
func TestRemoteS3TakesEndpointFromAWSSettings(t *testing.T) {
	client := s3Client{Key: "id", Secret: "hush", Region: "us-east-2"}
	f := func(want, file string, variables ...string) {
		t.Helper()
		setAWSSettings(t, file, variables...)
		p, err := newS3Poll(s3Arguments{Path: "s3://b/k", Client: client})
		if err != nil {
			t.Fatal(err)
		}
		req, err := p.newRequest(t.Context())
		if err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %s", variables, err, want)
		} else if err == nil && req.URL.String() != want {
			t.Errorf("%v: got %s, want %s", variables, req.URL, want)
		}
	}
	const all, s3, fips = "AWS_ENDPOINT_URL=http://all.test", "AWS_ENDPOINT_URL_S3=http://s3.test", "AWS_USE_FIPS_ENDPOINT=true"
	const file = "[default]\nendpoint_url = http://file.test\nservices = mine\n[services mine]\ns3 =\n  endpoint_url = http://service.test\n"
	f("https://b.s3.us-east-2.amazonaws.com/k", "")
	f("http://b.all.test/k", "", all)
	f("http://b.s3.test/k", "", all, s3)
	f("http://b.service.test/k", file)
	f("http://b.all.test/k", file, all)
	f("http://b.file.test/k", "[default]\nendpoint_url = http://file.test\n")
	f("https://b.s3.us-east-2.amazonaws.com/k", file, all, s3, "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true")
	f("https://b.s3-fips.us-east-2.amazonaws.com/k", "", fips)
	f("https://b.s3-fips.dualstack.us-east-2.amazonaws.com/k", "[default]\nuse_fips_endpoint = true\n", "AWS_USE_DUALSTACK_ENDPOINT=true")
	f("https://b.s3.us-east-2.amazonaws.com/k", "[default]\nuse_fips_endpoint = true\n", "AWS_USE_FIPS_ENDPOINT=false")
	f("combine a custom endpoint with a FIPS", "", s3, fips)
	f("the endpoint in the AWS settings", "", "AWS_ENDPOINT_URL=minio:9000")
	client.Region = "cn-north-1"
	f("has no FIPS endpoint", "", fips)
	client.Region = ""
	f("no region", "")
	f("http://b.s3.test/k", "", s3)
	client.Endpoint = "http://argument.test"
	f("http://b.argument.test/k", "", all, s3)
}

func TestRemoteS3TrustsAWSCABundle(t *testing.T) {
	b := &bucket{t: t, path: "/things/a%20b/c%2Bd%3D1.txt", text: "one"}
	b.Server = httptest.NewTLSServer(b)
	t.Cleanup(b.Close)
	bundle := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(bundle, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: b.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	setAWSSettings(t, "")
	componenttest.AwaitHealth(componenttest.Start(t, newRemoteS3, s3Body(b, "hush"), nil), component.Unhealthy, "certificate")
	setAWSSettings(t, "", "AWS_CA_BUNDLE="+bundle)
	componenttest.AwaitExport(componenttest.Start(t, newRemoteS3, s3Body(b, "hush"), nil), componenttest.HasContent("one", false))
}
