package remote

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/divvy-collector/divvy/components/componenttest"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// A bucket serves one object to clients that sign with the key "id" and the secret "hush".
type bucket struct {
	*httptest.Server
	t *testing.T

	mu   sync.Mutex
	path string
	text string // "": there is no object
	sent int    // how often the content was sent
}

func newBucket(t *testing.T, path, text string) *bucket {
	b := &bucket{t: t, path: path, text: text}
	b.Server = httptest.NewServer(b)
	t.Cleanup(b.Close)
	return b
}

func (b *bucket) set(text string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.text = text
}

// signature returns the expected Authorization header of r.
func (b *bucket) signature(r *http.Request) string {
	again, err := http.NewRequest(r.Method, "http://"+r.Host+r.URL.EscapedPath(), nil)
	if err != nil {
		b.t.Error(err)
		return ""
	}
	for _, name := range []string{"If-None-Match", "X-Amz-Content-Sha256"} {
		if value := r.Header.Get(name); value != "" {
			again.Header.Set(name, value)
		}
	}
	at, err := time.Parse("20060102T150405Z", r.Header.Get("X-Amz-Date"))
	if err != nil {
		b.t.Error(err)
	}
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	credentials := aws.Credentials{AccessKeyID: "id", SecretAccessKey: "hush"}
	if err := signer.SignHTTP(r.Context(), credentials, again, r.Header.Get("X-Amz-Content-Sha256"), "s3", "eu-west-1", at); err != nil {
		b.t.Error(err)
	}
	return again.Header.Get("Authorization")
}

func (b *bucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.mu.Lock()
	defer b.mu.Unlock()
	etag := fmt.Sprintf("%q", fmt.Sprintf("%x", b.text))
	switch {
	case r.Header.Get("Authorization") != b.signature(r):
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprint(w, `<Error><Code>SignatureDoesNotMatch</Code><Message>The signature differs.</Message></Error>`)
	case r.URL.EscapedPath() != b.path || b.text == "":
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprint(w, `<?xml version="1.0"?><Error><Code>NoSuchKey</Code><Message>The specified key does not exist.</Message></Error>`)
	case r.Header.Get("If-None-Match") == etag:
		w.WriteHeader(http.StatusNotModified)
	default:
		b.sent++
		w.Header().Set("ETag", etag)
		fmt.Fprint(w, b.text)
	}
}

func s3Body(b *bucket, secret string) string {
	return fmt.Sprintf(`
		path           = "s3://things/a b/c+d=1.txt"
		poll_frequency = "20ms"
		client {
			key            = "id"
			secret         = %q
			endpoint       = %q
			use_path_style = true
			region         = "eu-west-1"
		}`, secret, b.URL)
}

func TestRemoteS3FollowsItsObjectAndFetchesItOnce(t *testing.T) {
	b := newBucket(t, "/things/a%20b/c%2Bd%3D1.txt", "one")
	r := componenttest.Start(t, newRemoteS3, s3Body(b, "hush"), nil)
	componenttest.AwaitExport(r, componenttest.HasContent("one", false))
	b.set("two")
	componenttest.AwaitExport(r, componenttest.HasContent("two", false))
	b.set("")
	componenttest.AwaitHealth(r, component.Unhealthy, "404 Not Found: NoSuchKey")
	b.set("two")
	componenttest.AwaitHealth(r, component.Healthy, "polled")
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.sent != 2 {
		t.Errorf("the content was sent %d times; want 2", b.sent)
	}
}

func TestRemoteS3ReportsErrorCode(t *testing.T) {
	b := newBucket(t, "/things/x", "one")
	r := componenttest.Start(t, newRemoteS3, s3Body(b, "wrong"), nil)
	componenttest.AwaitHealth(r, component.Unhealthy, "SignatureDoesNotMatch")
}

func TestRemoteS3BuildsObjectURL(t *testing.T) {
	f := func(path, region string, pathStyle bool, want string) {
		t.Helper()
		a := s3Arguments{Path: path, Client: s3Client{PathStyle: pathStyle}}
		endpoint, err := new(s3Settings).resolveEndpoint("", region)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := a.objectURL(endpoint); got != want || err != nil {
			t.Errorf("%s is at %s (%v); want %s", path, got, err, want)
		}
	}
	f("s3://b/k/l", "eu-west-1", false, "https://b.s3.eu-west-1.amazonaws.com/k/l")
	f("s3://b/k", "eu-west-1", true, "https://s3.eu-west-1.amazonaws.com/b/k")
	a := s3Arguments{Path: "s3://b/k", Client: s3Client{Endpoint: "http://127.0.0.1:9000"}}
	if got, err := a.objectURL(a.Client.Endpoint); got != "http://127.0.0.1:9000/b/k" || err != nil {
		t.Errorf("with an IP address as endpoint the URL is %s (%v)", got, err)
	}
	f("s3://b.c/k", "cn-north-1", false, "https://s3.cn-north-1.amazonaws.com.cn/b.c/k")
}

func TestRemoteS3RejectsInvalidArguments(t *testing.T) {
	f := func(body, want string) {
		t.Helper()
		var a s3Arguments
		if err := componenttest.Evaluate(t, body, &a, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", body, err, want)
		}
	}
	f(`path = "https://b/k"`, "must be s3://BUCKET/KEY")
	f("path = \"s3://b/k\"\nclient {\nkey = \"id\"\n}", "both key and secret")
}
