package github

import (
	"bufio"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"golang.org/x/net/http/httpguts"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

const statusOK = "HTTP/1.1 200 OK\r\n"

func formatLink(lastPage string) string {
	return `Link: <http://other.invalid/x?page=2>; rel="next", <http://other.invalid/x?per_page=100&page=` + lastPage + `>; rel="last"` + "\r\n"
}

// validResponses has pairs of a request URI and its response. A new one belongs at the end,
// because fuzz inputs select them by index.
var validResponses = [][2]string{
	{"/v3/repos/me/it?per_page=100", statusOK + "\r\n" + `{"name":"it","owner":{"login":"me"},"license":{"key":"mit"},"language":"Go",
"private":true,"stargazers_count":7,"forks":6,"subscribers_count":5,"size":4,"open_issues":9}`},
	{"/v3/repos/me/it/releases", statusOK + "\r\n" + `[{"name":"One","tag_name":"v1","assets":[{"name":"a","download_count":2,"created_at":"2026"},{"name":"b"}]},{"assets":null}]`},
	{"/v3/repos/me/it/pulls", statusOK + "\r\n" + `[{"url":"a"},{"url":"b"}]`},
	{"/v3/orgs/us/repos?per_page=100", statusOK + formatLink("2") + "\r\n" + `[{"name":"a","owner":{"login":"us"},"license":null,"language":null,"archived":true}]`},
	{"/v3/orgs/us/repos?page=2&per_page=100", statusOK + "\r\n" + `[{"name":"b","owner":{"login":"us"},"open_issues":3}]`},
	{"/v3/users/me/repos?per_page=100", statusOK + "\r\n" + `[{"name":"copy","owner":{"login":"me"},"fork":true,"size":1}]`},
	{"/v3/rate_limit", statusOK + "X-RateLimit-Limit: 60\r\nX-RateLimit-Remaining: 59\r\nX-RateLimit-Reset: 1700000000\r\n\r\n{}"},
	{"/v3/app/installations/2/access_tokens", "HTTP/1.1 201 Created\r\n\r\n" + `{"token":"installed"}`},
}

// A fakeAPI is a transport without a network. Unknown URIs return an empty list.
type fakeAPI struct {
	responses map[string]string

	mu       sync.Mutex
	requests []*http.Request
}

// newFakeAPI returns an API in which pairs of URI and response replace the valid responses.
func newFakeAPI(pairs ...string) *fakeAPI {
	api := &fakeAPI{responses: map[string]string{}}
	for _, r := range validResponses {
		api.responses[r[0]] = r[1]
	}
	for pair := range slices.Chunk(pairs, 2) {
		api.responses[pair[0]] = pair[1]
	}
	return api
}

func (api *fakeAPI) RoundTrip(req *http.Request) (*http.Response, error) {
	if !httpguts.ValidHeaderFieldValue(req.Header.Get("Authorization")) {
		return nil, fmt.Errorf("invalid header %q", req.Header.Get("Authorization"))
	}
	api.mu.Lock()
	api.requests = append(api.requests, req)
	api.mu.Unlock()
	response, ok := api.responses[req.URL.RequestURI()]
	if !ok {
		response = statusOK + "\r\n[]"
	}
	return http.ReadResponse(bufio.NewReader(strings.NewReader(response)), req)
}

func newTestClient(api *fakeAPI, app *App, log io.Writer) *Client {
	return NewClient(Config{
		URL: &url.URL{Scheme: "http", Host: "api.invalid", Path: "/v3"}, Transport: api, App: app,
		Repositories: []string{"me/it"}, Organizations: []string{"us"}, Users: []string{"me"},
	}, slog.New(slog.NewTextHandler(log, nil)))
}

func newTestApp(t testing.TB) (*App, *rsa.PublicKey) {
	key, err := rsa.GenerateKey(rand.Reader, 1024)
	if err != nil {
		t.Fatal(err)
	}
	app := &App{ID: 1, InstallationID: 2, KeyFile: filepath.Join(t.TempDir(), "key.pem"), RateLimit: 15000}
	if err := os.WriteFile(app.KeyFile, pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}), 0o600); err != nil {
		t.Fatal(err)
	}
	return app, &key.PublicKey
}

func mustScrape(t *testing.T, c *Client) prometheus.Collector {
	t.Helper()
	series, err := c.Scrape(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return series
}

// The file is the output of github-exporter v1.3.1 for validResponses.
func TestSeriesMatchGitHubExporter(t *testing.T) {
	want, err := os.Open("testdata/github-exporter.prom")
	if err != nil {
		t.Fatal(err)
	}
	defer want.Close()
	api := newFakeAPI()
	if err := testutil.CollectAndCompare(mustScrape(t, newTestClient(api, nil, t.Output())), want); err != nil {
		t.Error(err)
	}
	for _, req := range api.requests {
		if req.URL.Host != "api.invalid" || api.responses[req.URL.RequestURI()] == "" {
			t.Errorf("unexpected request for %s", req.URL)
		}
	}
}

func TestPullRequestsOfAllPagesAreCounted(t *testing.T) {
	const uri = "/v3/repos/me/it/pulls"
	api := newFakeAPI(uri, statusOK+formatLink("20")+"\r\n[{}]",
		// The list of the owner has the same repository, without pull requests.
		"/v3/users/me/repos?per_page=100", statusOK+"\r\n"+`[{"name":"it","owner":{"login":"me"}}]`)
	for page := 2; page <= 21; page++ {
		api.responses[fmt.Sprint(uri, "?page=", page)] = statusOK + "\r\n[{}]"
	}
	metric := mustScrape(t, newTestClient(api, nil, t.Output())).(*seriesSet).metrics[seriesKey{pullsDesc, "it\xffme"}]
	if n := testutil.ToFloat64(prometheus.CollectorFunc(func(ch chan<- prometheus.Metric) { ch <- metric })); n != 20 {
		t.Errorf("got %v pull requests, want 20", n)
	}
}

func TestEmptyPageEndsList(t *testing.T) {
	api := newFakeAPI("/v3/repos/me/it/pulls", statusOK+formatLink("1000")+"\r\n[{}]")
	mustScrape(t, newTestClient(api, nil, t.Output()))
	if n := len(api.requests); n > len(validResponses)+maxConcurrentRequests {
		t.Errorf("got %d requests", n)
	}
}

func TestResponseAboveLimitFailsScrape(t *testing.T) {
	f := func(uri, response, want string) {
		t.Helper()
		if _, err := newTestClient(newFakeAPI(uri, statusOK+response), nil, t.Output()).Scrape(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	const releases = "/v3/repos/me/it/releases"
	formatAssets := func(n int) string { return `"assets":[` + strings.Repeat("{},", n-1) + "{}]}]" }
	f(releases, formatLink("2000000000")+"\r\n[]", `the last page is "2000000000"; the limit is 1000`)
	f(releases, "\r\n["+strings.Repeat("{},", 1000)+"{}]", "more than 1000 elements")
	f(releases, "\r\n[{"+formatAssets(1001), "more than 1000 elements")
	f(releases, "\r\n"+`[{"name":"`+strings.Repeat("a", 100<<10)+`",`+formatAssets(1000), "more than 128 MiB")
	f(releases, "\r\n"+`[{"body":"`+strings.Repeat("a", 4<<20)+`"}]`, "larger than 4 MiB")
	f(validResponses[0][0], "\r\n"+`{"name":"`+strings.Repeat("a", 4<<20)+`"}`, "larger than 4 MiB")
}

func TestSizeLimitAppliesToEachElement(t *testing.T) {
	element := `{"body":"` + strings.Repeat("a", 3<<20) + `"}`
	if n, err := decodeList(strings.NewReader("["+element+","+element+"]"), func(release) error { return nil }); n != 2 || err != nil {
		t.Errorf("got %d elements and %v", n, err)
	}
}

func TestErrorStatusOmitsOnlyItsResource(t *testing.T) {
	f := func(uri, status string, wantRepositories int) {
		t.Helper()
		var log strings.Builder
		series := mustScrape(t, newTestClient(newFakeAPI(uri, "HTTP/1.1 "+status+"\r\n\r\n{}"), nil, &log))
		if n := testutil.CollectAndCount(series, "github_repo_stars"); n != wantRepositories || !strings.Contains(log.String(), status) {
			t.Errorf("%s: got %d repositories and the log %q", uri, n, &log)
		}
	}
	f("/v3/repos/me/it?per_page=100", "404 Not Found", 3)
	f("/v3/repos/me/it/pulls", "403 Forbidden", 4)
	f("/v3/orgs/us/repos?per_page=100", "500 Internal Server Error", 2)
	f("/v3/rate_limit", "404 Not Found", 4)
}

func TestAppRequestsTokenOnlyBelowItsRateLimit(t *testing.T) {
	app, key := newTestApp(t)
	api := newFakeAPI()
	c := newTestClient(api, app, t.Output())
	mustScrape(t, c)
	assertion := strings.TrimPrefix(api.requests[1].Header.Get("Authorization"), "Bearer ")
	if _, err := jwt.Parse(assertion, func(*jwt.Token) (any, error) { return key, nil }, jwt.WithIssuer("1"), jwt.WithExpirationRequired()); err != nil {
		t.Error(err)
	}
	api.requests, app.RateLimit = nil, 60
	mustScrape(t, c)
	for _, req := range api.requests {
		if got := req.Header.Get("Authorization"); got != "token installed" {
			t.Errorf("%s has the authorization %q", req.URL, got)
		}
	}
}

// An input is a whole response, with its status line and headers.
func FuzzGitHubResponse(f *testing.F) {
	app, _ := newTestApp(f)
	for i, r := range validResponses {
		f.Add(uint8(i), r[1])
	}
	f.Add(uint8(0), "HTTP/1.1 301 Moved Permanently\r\nLocation: /v3/repositories/1\r\n\r\n")
	f.Fuzz(func(t *testing.T, route uint8, response string) {
		api := newFakeAPI(fuzztest.Pick(validResponses, route)[0], response)
		c := newTestClient(api, app, io.Discard)
		fuzztest.CheckAllocation(t, len(response), func() {
			if series, err := c.Scrape(t.Context()); err == nil {
				testutil.CollectAndCount(series) // panics on an invalid series
			}
		})
		api.responses = newFakeAPI().responses
		mustScrape(t, c)
	})
}
