package querysource

import (
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/common/config"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/testkit/testnet"
	"github.com/divvy-collector/divvy/try/queries"
)

const (
	testToken  = "hunter2"
	grafanaURL = "http://127.0.0.1:1/sub/,token-env=TOKEN"
	rulerURL   = "http://127.0.0.1:2"
)

// read reads the arguments, and checks that no output has the token.
func read(t *testing.T, options []config.HTTPClientOption, arguments ...string) (*queries.Set, error) {
	checkOutput := func(text string) {
		if strings.Contains(text, testToken) {
			t.Errorf("the token is in %q", text)
		}
	}
	cfg := Config{
		Getenv:        func(name string) string { return map[string]string{"TOKEN": testToken}[name] },
		Timeout:       time.Minute,
		Progress:      checkOutput,
		clientOptions: options,
	}

	set, err := queries.ReadWith(func(argument string, add func(queries.Document)) (string, error) {
		return cfg.Fetch(t.Context(), argument, add)
	}, arguments...)
	checkOutput(describeDrop(set, err))
	return set, err
}

// readFrom serves handlers at 127.0.0.1:1, 127.0.0.1:2 and so on, in memory and in virtual time.
func readFrom(t *testing.T, handlers []http.Handler, arguments ...string) (set *queries.Set, err error) {
	synctest.Test(t, func(t *testing.T) {
		network := testnet.New()
		for i, h := range handlers {
			server := &http.Server{Handler: h}
			listener := network.Listen(fmt.Sprint("127.0.0.1:", i+1))
			go func() { _ = server.Serve(listener) }()
			defer server.Close()
		}
		set, err = read(t, []config.HTTPClientOption{config.WithDialContextFunc(network.Dialer("127.0.0.1"))}, arguments...)
	})
	return set, err
}

func selectMetric(name string) queries.Scope {
	return queries.Matching{labels.MustNewMatcher(labels.MatchEqual, "__name__", name)}
}

// describeDrop returns the error, or else the findings for dropping the metric a.
func describeDrop(set *queries.Set, err error) (text string) {
	if err != nil {
		return "error: " + err.Error()
	}

	for _, f := range set.Check(queries.Drop(selectMetric("a"))).Findings {
		text += fmt.Sprintf("\n%s: %s | %s", f.Verdict, f.File, f.Place)
		if f.Verdict == queries.Unknown {
			text += " | " + f.Reason
		}
	}
	return text
}

const allFindings = `
breaks: http://127.0.0.1:1/sub/d/d2 (D2) | panel "V2"
breaks: http://127.0.0.1:1/sub/d/d13 (D13) | panel "Last"
breaks: http://127.0.0.1:1/sub/library-panels (L) | panel "Shared"
breaks: http://127.0.0.1:1/sub/alerting/list (F/g) | alert "High"
breaks: http://127.0.0.1:1/sub/alerting/list (F/g) | rule "a:sum"
breaks: http://127.0.0.1:2 (group "one") | alert "High"
breaks: http://127.0.0.1:2 (group "two") | rule "a:sum"`

// readWithFault reads a Grafana and a ruler that rejects tokens. fault handles one pattern of both.
func readWithFault(t *testing.T, pattern string, fault http.HandlerFunc) (*queries.Set, error) {
	var handlers []http.Handler
	for _, h := range []http.Handler{newGrafana(), requireHeader("Authorization", "", newRuler(""))} {
		mux := http.NewServeMux()
		mux.Handle("/", h)
		mux.Handle(pattern, fault)
		handlers = append(handlers, mux)
	}
	return readFrom(t, handlers, grafanaURL, rulerURL)
}

func TestLibraryPanelIsCheckedWithTheFiltersOfItsDashboard(t *testing.T) {
	set, err := readWithFault(t, "/sub/api/dashboards/uid/d5", respond(200, `{"dashboard": {
		"panels": [{"libraryPanel": {"uid": "u"}}], "templating": {"list": [{"type": "adhoc", "filters": [{"key": "pod"}]}]}}}`))
	if err != nil {
		t.Fatal(err)
	}

	got := fmt.Sprint(set.Check(queries.ChangeLabels(selectMetric("a"), []string{"pod"})).Findings)
	if !strings.Contains(got, `/d/d5 (D5), panel "Shared": filters by pod`) {
		t.Errorf("got %s", got)
	}
}

func TestAllPagesAndDataSourcesAreRead(t *testing.T) {
	set, err := readWithFault(t, "/unused", http.NotFound)
	if got := describeDrop(set, err); got != allFindings {
		t.Fatalf("got %s", got)
	}

	r := set.Check(queries.RaiseInterval(selectMetric("b"), time.Minute))
	if r.Queries != modelDashboards-1 || len(r.Findings) != 1 || r.Findings[0].Place != `panel "Last"` {
		t.Errorf("only one panel has a short interval, but got %+v", r)
	}
}

func TestUndeliveredContentIsUnknownOrAnError(t *testing.T) {
	f := func(pattern string, fault http.HandlerFunc, want string) {
		t.Helper()
		if got := describeDrop(readWithFault(t, pattern, fault)); !strings.Contains(got, want) {
			t.Errorf("%s\n got %s\nwant %s", pattern, got, want)
		}
	}

	const one = "/sub/api/dashboards/uid/d5"
	const unknown = `unknown: http://127.0.0.1:1/sub/d/d5 (D5) | dashboard "D5"`
	for _, status := range []int{200, 204, 403, 404, 406, 500} {
		f(one, respond(status, testToken), unknown)
	}
	f(one, respond(200, `{"dashboard": null}`), unknown)
	f(one, respond(429, ""), "try again later")
	f(one, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, "raise --timeout")
	f("/sub/api/dashboards/", respond(502, ""), `error: read queries: http://127.0.0.1:1/sub: dashboard "D10"`)

	f("/sub/api/frontend/settings", respond(403, ""), "allow the account")
	f("/sub/api/search", respond(403, ""), "list dashboards")
	f("/sub/api/search", respond(200, `[{"uid": "d1"}]`), "does not end")
	f("/sub/api/library-elements", respond(200, "{}"), "list of library panels | is not read")
	f("/sub/api/library-elements", respond(200, `{"result": {}}`), `library panel "u"`)
	f("/sub/api/ruler/", respond(403, ""), "list of rules | is not read")
	f("/sub/", respond(200, "<html>"), "found neither")

	f("/api/v1/rules", respond(200, `{"status": "success", "data": {}, "warnings": ["x"]}`), "rules may be missing")
	f("/api/v1/rules", respond(200, `{"status": "success", "data": {"groupNextToken": "x"}}`), "does not end")
	f("/api/v1/rules", respond(200, `{"status": "success", "data": {"groups": []}}`), "check the tenant")
}

// readWithDataSource reads a Grafana whose data source "Fast" has these responses for its rules.
func readWithDataSource(t *testing.T, alerting, proxy http.Handler, options string) string {
	mux := http.NewServeMux()
	mux.Handle("/", newGrafana())
	mux.Handle("/sub/api/prometheus/f/", alerting)
	mux.Handle("/sub/api/datasources/proxy/uid/f/", proxy)
	return describeDrop(readFrom(t, []http.Handler{mux, newRuler("")}, grafanaURL+options, rulerURL))
}

func TestDataSourceLacksRulesOnlyIfThePathIsUnknown(t *testing.T) {
	f := func(alerting, proxy http.Handler, want string) {
		t.Helper()
		got := readWithDataSource(t, alerting, proxy, "")
		if !strings.Contains(got, want) || (want == allFindings && got != want) {
			t.Errorf("got %s\nwant %s", got, want)
		}
	}

	notFound := http.NotFoundHandler()
	denied := respond(400, `{"message": "Authentication to data source failed"}`)
	otherPlugin := respond(400, `{"message": "unexpected datasource type 'x', expected loki, prometheus"}`)
	noPath := respond(400, `remoteAddr: "a"; requestURI: /x; unsupported path requested: "/x"`)

	f(notFound, notFound, allFindings)
	f(otherPlugin, notFound, allFindings)
	f(noPath, noPath, allFindings)
	f(denied, newRuler("/sub/api/datasources/proxy/uid/f"), `breaks: http://127.0.0.1:1/sub (group "two")`)

	const unknown = `rules of data source "Fast" | is not read`
	f(denied, denied, unknown)
	f(respond(404, `{"message": "data source not found"}`), respond(404, `{"message": "Data source not found"}`), unknown)
	f(denied, notFound, unknown)
	f(otherPlugin, denied, unknown)
	f(notFound, respond(400, ""), unknown)
	f(respond(403, ""), notFound, unknown)
	f(respond(200, "<html>"), notFound, unknown)
}

func TestDeadDataSourceIsSkippedWithTheOptionInItsError(t *testing.T) {
	dead := respond(502, "")
	if got := readWithDataSource(t, dead, dead, ",skip-rules=m"); !strings.Contains(got, "append ,skip-rules=f ") {
		t.Errorf("got %s", got)
	}

	for _, options := range []string{",skip-rules=f", ",skip-rules=Fast,skip-rules=m"} {
		if got := readWithDataSource(t, dead, dead, options); got != allFindings {
			t.Errorf("%s: got %s", options, got)
		}
	}
}

func TestTemporaryFailuresAreRetried(t *testing.T) {
	grafana := newGrafana()
	var times []time.Time
	got := describeDrop(readWithFault(t, "/sub/api/dashboards/uid/d13", func(w http.ResponseWriter, r *http.Request) {
		times = append(times, time.Now())
		switch len(times) {
		case 1:
			w.WriteHeader(http.StatusBadGateway)
		case 2:
			w.Header().Set("Content-Length", "100")
			fmt.Fprint(w, "{")
		case 3:
			w.Header().Set("Retry-After", "45")
			w.WriteHeader(http.StatusTooManyRequests)
		default:
			grafana.ServeHTTP(w, r)
		}
	}))

	if got != allFindings || times[3].Sub(times[2]) != 45*time.Second {
		t.Errorf("got %s after requests at %v", got, times)
	}
}

func TestRedirectsStayOnTheServer(t *testing.T) {
	var requests atomic.Int32
	other := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { requests.Add(1) })

	f := func(location, want string) {
		t.Helper()
		_, err := readFrom(t, []http.Handler{http.RedirectHandler(location, http.StatusFound), other}, grafanaURL)
		if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, testToken) || requests.Load() > 0 {
			t.Errorf("%s: got %v, and %d requests to the other server", location, err, requests.Load())
		}
	}
	f(rulerURL+"/?t="+testToken, "redirects to "+rulerURL)
	f("/loop", "after 10 redirects")

	moved := http.RedirectHandler("/sub/api/dashboards/uid/d6", http.StatusFound)
	if got := describeDrop(readWithFault(t, "/sub/api/dashboards/uid/d5", moved.ServeHTTP)); got != allFindings {
		t.Errorf("got %s", got)
	}
}

func TestOptionsConfigureTheClient(t *testing.T) {
	login := "Basic " + base64.StdEncoding.EncodeToString([]byte("me:"+testToken))
	mimir := httptest.NewTLSServer(requireHeader("Authorization", login, requireHeader("X-Scope-OrgID", "a", newRuler("/prometheus"))))
	defer mimir.Close()

	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"ca":      string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: mimir.Certificate().Raw})),
		"token":   testToken + "\n",
		"config":  "{basic_auth: {username: me, password_file: token}, tls_config: {ca_file: ca}}",
		"invalid": "authorization: " + testToken,
		"oauth":   "oauth2: {client_id: me, token_url: '" + mimir.URL + "', tls_config: {ca_file: ca}}",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	f := func(argument, want string) {
		t.Helper()
		if got := describeDrop(read(t, nil, argument)); !strings.Contains(got, want) {
			t.Errorf("%s\n got %s\nwant %s", argument, got, want)
		}
	}
	const success = `,tenant=a (group "two")`
	f(mimir.URL+",ca-file=ca,tenant=a,username=me,token-file=token", success)
	f(mimir.URL+"/prometheus/api/v1/rules,tenant=a,http-config=config", success)

	f(mimir.URL, "append ,ca-file")
	f(mimir.URL+",ca-file=ca,token-env=TOKEN", "401 Unauthorized; give a valid token")
	f(mimir.URL+",http-config=invalid", "not a valid http_config")
	f(mimir.URL+",http-config=oauth", "status 401 and no token")
	f(mimir.URL+",username=me", "needs a password")
	f(mimir.URL+",tenant=a,tenant=b", "option 2")
	f(mimir.URL+",token="+testToken, "option 1")
	f(mimir.URL+",token-env="+testToken, "without $")
	f(mimir.URL+",token-file="+testToken, "no such file")
	f(mimir.URL+"?auth_token="+testToken, "root URL")
	f(strings.Replace(mimir.URL, "//", "//me:"+testToken+"@", 1), "must not contain credentials")
}
