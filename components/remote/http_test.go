package remote

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/divvy-collector/divvy/components/componenttest"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// A contentServer serves one response, which a test can change.
type contentServer struct {
	*httptest.Server
	status      atomic.Int64
	body        atomic.Value
	lastRequest atomic.Value // method, header and body of the last request
}

func newContentServer(t *testing.T, body string) *contentServer {
	p := &contentServer{}
	p.status.Store(http.StatusOK)
	p.body.Store(body)
	p.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		text, _ := io.ReadAll(req.Body)
		p.lastRequest.Store(fmt.Sprintf("%s %s %s %s", req.Method, req.Header.Get("X-Test"), req.Header.Get("Authorization"), text))
		w.WriteHeader(int(p.status.Load()))
		fmt.Fprint(w, p.body.Load())
	}))
	t.Cleanup(p.Close)
	return p
}

func TestRemoteHTTPFollowsItsURL(t *testing.T) {
	p := newContentServer(t, "one")
	body := fmt.Sprintf("url = %q\npoll_frequency = \"20ms\"\npoll_timeout = \"19ms\"\n", p.URL)
	r := componenttest.Start(t, newRemoteHTTP, body, nil)
	componenttest.AwaitExport(r, componenttest.HasContent("one", false))
	p.body.Store(" two\r\n") // surrounding white space is trimmed
	componenttest.AwaitExport(r, componenttest.HasContent("two", false))
	componenttest.AwaitHealth(r, component.Healthy, "polled")
	p.status.Store(http.StatusNotFound)
	componenttest.AwaitHealth(r, component.Unhealthy, "server answered 404")
	p.status.Store(http.StatusOK)
	componenttest.AwaitHealth(r, component.Healthy, "polled")
	select {
	case x := <-r.Exports:
		t.Errorf("the same content is exported again: %v", x)
	default:
	}
	if err := r.Update(body + "is_secret = true"); err != nil {
		t.Fatal(err)
	}
	componenttest.AwaitExport(r, componenttest.HasContent("two", true))
}

func TestRemoteHTTPSendsConfiguredRequest(t *testing.T) {
	p := newContentServer(t, "x")
	r := componenttest.Start(t, newRemoteHTTP, fmt.Sprintf(`
		url     = %q
		method  = "POST"
		headers = {"X-Test" = "h"}
		body    = "question"
		client {
			bearer_token = secret
		}`, p.URL), map[string]any{"secret": componenttest.Secret})
	componenttest.AwaitExport(r, componenttest.HasContent("x", false))
	if got := p.lastRequest.Load(); got != "POST h Bearer hush question" {
		t.Errorf("got request %s", got)
	}
}

// Dependent components must wait for the first successful poll.
func TestRemoteHTTPExportsOnlyAfterSuccessfulPoll(t *testing.T) {
	p := newContentServer(t, "late")
	p.status.Store(http.StatusInternalServerError)
	r := componenttest.Start(t, newRemoteHTTP, fmt.Sprintf("url = %q\npoll_frequency = \"20ms\"\npoll_timeout = \"19ms\"", p.URL), nil)
	componenttest.AwaitHealth(r, component.Unhealthy, "server answered 500")
	if len(r.Exports) != 0 {
		t.Errorf("exported %v", <-r.Exports)
	}
	p.status.Store(http.StatusOK)
	componenttest.AwaitExport(r, componenttest.HasContent("late", false))
}
