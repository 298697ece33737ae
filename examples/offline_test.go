package examples

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/divvy-collector/divvy/discovery/awsregion"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// A requestRecorder records DNS and cloud metadata requests.
type requestRecorder struct {
	mu       sync.Mutex
	requests []string
}

func (rec *requestRecorder) recordRequest(request string) {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	rec.requests = append(rec.requests, request)
}

// drainRequests returns the requests recorded since the previous call.
func (rec *requestRecorder) drainRequests() []string {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	defer func() { rec.requests = nil }()
	return rec.requests
}

// interceptRequests redirects the DNS and cloud metadata requests of the process to a recorder.
func interceptRequests(t *testing.T) *requestRecorder {
	rec := &requestRecorder{}
	before := net.DefaultResolver
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(_ context.Context, _, address string) (net.Conn, error) {
		rec.recordRequest("name server " + address)
		return nil, errors.New("DNS is disabled in this test")
	}}
	t.Cleanup(func() { net.DefaultResolver = before })
	srv := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		rec.recordRequest("metadata " + r.URL.Path)
		http.Error(out, "", http.StatusNotFound)
	}))
	t.Cleanup(srv.Close)
	none := filepath.Join(t.TempDir(), "none")
	for name, value := range map[string]string{
		"AWS_EC2_METADATA_SERVICE_ENDPOINT": srv.URL, "AWS_EC2_METADATA_DISABLED": "", "GCE_METADATA_HOST": strings.TrimPrefix(srv.URL, "http://"),
		"AWS_REGION": "", "AWS_DEFAULT_REGION": "", "AWS_PROFILE": "", "AWS_CONFIG_FILE": none, "AWS_SHARED_CREDENTIALS_FILE": none,
	} {
		t.Setenv(name, value)
	}
	return rec
}

// Validating a configuration contacts no server, resolver or cloud API.
func TestValidationMakesNoRequests(t *testing.T) {
	rec := interceptRequests(t)
	_, err := net.DefaultResolver.LookupHost(t.Context(), "divvy.invalid.")
	if requests := rec.drainRequests(); err == nil || len(requests) == 0 {
		t.Fatalf("the recorder misses name servers: %v, %v", requests, err)
	}
	_, err = awsregion.Find(t.Context(), "")
	if requests := rec.drainRequests(); err == nil || len(requests) == 0 {
		t.Fatalf("the recorder misses metadata: %v, %v", requests, err)
	}
	texts := map[string]string{
		"regions": "discovery.ec2 \"a\" { }\ndiscovery.lightsail \"a\" { }\ndiscovery.aws \"a\" {\n role = \"rds\"\n}\n" +
			"prometheus.remote_write \"a\" {\n endpoint {\n url = \"http://h/\"\n sigv4 { }\n }\n}",
	}
	pages, err := filepath.Glob("../docs/reference/*.*.md")
	if err != nil || len(pages) < 50 {
		t.Fatalf("%d pages, %v", len(pages), err)
	}
	for _, path := range pages {
		page, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, example := range fenced.FindAllSubmatch(page, -1) {
			texts[path] += string(example[1])
		}
	}
	c := newPipelineConfig(t)
	c.Level = component.Experimental
	for name, text := range texts {
		err := pipeline.Validate(c, map[string][]byte{name: []byte(text)})
		if requests := rec.drainRequests(); len(requests) > 0 {
			t.Errorf("%s: requested %q", name, requests)
		}
		if name == "regions" && err != nil {
			t.Error(err)
		}
	}
}
