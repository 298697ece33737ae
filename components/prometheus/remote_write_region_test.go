package prometheus

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/components/componenttest"
	"github.com/divvy-collector/divvy/telemetry"
)

// isolateAWS restricts the AWS SDK to a shared configuration file with this content and to the
// variables, given as name=value.
func isolateAWS(t *testing.T, file string, variables ...string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_CONFIG_FILE", path)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", path+".none")
	for _, name := range []string{"AWS_REGION", "AWS_DEFAULT_REGION", "AWS_PROFILE", "AWS_DEFAULT_PROFILE"} {
		t.Setenv(name, "")
	}
	for _, v := range variables {
		name, value, _ := strings.Cut(v, "=")
		t.Setenv(name, value)
	}
}

// Requests are signed for the region of the block, or else for the one that the
// AWS SDK finds.
func TestSigV4SignsForTheRegionThatTheSDKFinds(t *testing.T) {
	const file = "[default]\nregion = of-file\n[profile other]\nregion = of-profile\n"
	f := func(want, block, file string, variables ...string) {
		t.Run(want, func(t *testing.T) {
			isolateAWS(t, file, variables...)
			signed := make(chan string, 100)
			receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				signed <- r.Header.Get("Authorization")
			}))
			t.Cleanup(receiver.Close)
			r := componenttest.Start(t, newRemoteWrite, `endpoint {
				url = "`+receiver.URL+`/push"
				sigv4 {
					access_key = "key"
					secret_key = "secret"
					`+block+`
				}
			}`, nil)
			sink := (<-r.Exports).(remoteWriteExports).Receiver.Sink
			h := sink.Resolve(labels.FromStrings("__name__", "up"), nil)
			if err := sink.Append(&telemetry.Batch{Epoch: sink.Epoch(), Samples: []telemetry.Sample{{Handle: h, T: 1}}}); err != nil {
				t.Fatal(err)
			}
			select {
			case got := <-signed:
				if !strings.Contains(got, "/"+want+"/aps/aws4_request") {
					t.Errorf("signed as %q; want region %s", got, want)
				}
			case <-time.After(componenttest.Timeout):
				t.Error("nothing was sent")
			}
		})
	}
	f("of-block", `region = "of-block"`, file, "AWS_REGION=of-environment")
	f("of-environment", "", file, "AWS_REGION=of-environment", "AWS_DEFAULT_REGION=default")
	f("of-default-environment", "", file, "AWS_DEFAULT_REGION=of-default-environment")
	f("of-file", "", file)
	f("of-profile", `profile = "other"`, file)
}

// If no region is found, the configuration is rejected with a remedy for each affected endpoint.
// Validation alone performs no lookup.
func TestSigV4WithoutARegionIsRejected(t *testing.T) {
	isolateAWS(t, "")
	const body = `
		endpoint {
			url = "http://user:hidden@127.0.0.1:1/a"
			sigv4 {
			}
		}
		endpoint {
			name = "second"
			url  = "http://127.0.0.1:1/b"
			sigv4 {
			}
		}`
	var a remoteWriteArguments
	if err := componenttest.Evaluate(t, body, &a, nil); err != nil {
		t.Fatalf("the arguments alone are refused: %v", err)
	}
	e, _, _ := componenttest.NewEnv(t)
	_, err := newRemoteWrite(e, a)
	if err == nil || strings.Count(err.Error(), "set region in the block sigv4, or AWS_REGION in the environment") != 2 ||
		!strings.Contains(err.Error(), `endpoint "second"`) || strings.Contains(err.Error(), "hidden") {
		t.Errorf("got %v", err)
	}
}
