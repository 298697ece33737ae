package incident

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// serveResponse returns a receiver that has one response for all requests.
func serveResponse(t *testing.T, status int, body string) *process {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}))
	t.Cleanup(server.Close)

	return &process{queryURL: server.URL, writeURL: url.URL{Scheme: "http", Host: server.Listener.Addr().String()}}
}

func TestAgeIsThatOfTheSeriesThatLagsMost(t *testing.T) {
	p := serveResponse(t, http.StatusOK, `{"data":{"result":[
		{"metric":{"served":"8000"},"value":[9,"1"]},
		{"metric":{"served":"3000"},"value":[9,"1"]}]}}`)

	oldest, err := p.findOldestUpdate(t.Context(), 2)
	if err != nil || oldest.UnixMilli() != 3000 {
		t.Errorf("got %d, %v; want 3000", oldest.UnixMilli(), err)
	}

	if _, err := p.findOldestUpdate(t.Context(), 3); err == nil {
		t.Error("got no error for a missing series")
	}
}

func TestServedAndStoredSamplesAreCountedInTheSamePeriod(t *testing.T) {
	healthy := period{from: time.UnixMilli(2000), to: time.UnixMilli(4000)}
	source := targets{cfg: Config{Series: 2}, scrapes: []int64{1000, 2000, 3000, 4000}}
	p := serveResponse(t, http.StatusOK, `{"data":{"result":[
		{"values":[[0.9,"1000"],[1.9,"2000"],[2.9,"3000"],[3.9,"4000"]]},
		{"values":[[1.9,"2000"]]}]}}`)

	served := source.countSamples(healthy)
	stored, err := p.countSamples(t.Context(), healthy)
	if served != 4 || stored != 3 || err != nil {
		t.Errorf("%d of %d samples are stored, %v; want 3 of 4", stored, served, err)
	}
}

func TestProxyRecordsRejectionsAndPassesThemOn(t *testing.T) {
	receiver := serveResponse(t, http.StatusBadRequest, "out of bounds")
	p := newProxy(receiver.writeURL, 0)

	resp := httptest.NewRecorder()
	p.ServeHTTP(resp, httptest.NewRequest(http.MethodPost, "/", nil))

	if resp.Code != http.StatusBadRequest || resp.Body.String() != "out of bounds" {
		t.Errorf("got %d %q; want the receiver's response", resp.Code, resp.Body)
	}
	if got := p.listRejections(); !strings.Contains(got, `400 "out of bounds"`) {
		t.Errorf("recorded %q; want the rejection", got)
	}
}

func TestOutageEndsWithTheNextRequestOrTheUsualBackoff(t *testing.T) {
	f := func(request, want time.Duration) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			var p proxy
			start := time.Now()
			time.AfterFunc(request, func() { p.requests.Add(1) })

			end, err := p.playOutage(t.Context(), time.Minute)
			if got := end.Sub(start).Round(time.Second); got != want || err != nil {
				t.Errorf("request after %s: the outage took %s, %v; want %s", request, got, err, want)
			}
		})
	}

	f(62*time.Second, 62*time.Second)
	f(90*time.Second, 65*time.Second)
}
