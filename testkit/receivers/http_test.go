package receivers_test

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/golang/snappy"
	"github.com/prometheus/prometheus/prompb"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"

	"github.com/divvy-collector/divvy/testkit/receivers"
)

// post sends one sample of the series a, in either version of remote write.
func post(t *testing.T, url string, version int, at int64) (*http.Response, error) {
	t.Helper()
	var raw []byte
	var err error
	contentType := "application/x-protobuf"
	if version == 2 {
		contentType += ";proto=io.prometheus.write.v2.Request"
		raw, err = (&writev2.Request{Symbols: []string{"", "__name__", "m", "id", "a"}, Timeseries: []writev2.TimeSeries{
			{LabelsRefs: []uint32{1, 2, 3, 4}, Samples: []writev2.Sample{{Value: 1, Timestamp: at}}},
		}}).Marshal()
	} else {
		raw, err = (&prompb.WriteRequest{Timeseries: []prompb.TimeSeries{{
			Labels:  []prompb.Label{{Name: "__name__", Value: "m"}, {Name: "id", Value: "a"}},
			Samples: []prompb.Sample{{Value: 1, Timestamp: at}},
		}}}).Marshal()
	}
	if err != nil {
		t.Fatal(err)
	}
	req, err := http.NewRequest(http.MethodPost, url, bytes.NewReader(snappy.Encode(nil, raw)))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", contentType)
	req.Header.Set("Content-Encoding", "snappy")
	transport := &http.Transport{DisableKeepAlives: true}
	resp, err := (&http.Client{Transport: transport}).Do(req)
	if err == nil {
		resp.Body.Close()
	}
	return resp, err
}

// Over HTTP, a receiver accepts both versions, and faults appear as they would to a real sender.
func TestServedOnLoopback(t *testing.T) {
	r := receivers.New(receivers.Config{})
	s, err := receivers.Serve("", r)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	at := int64(0)
	f := func(fault receivers.Fault, version, status int, header, value string) {
		t.Helper()
		if err := s.SetFault(fault); err != nil {
			t.Fatal(err)
		}
		at++
		resp, err := post(t, s.URL(), version, at)
		switch {
		case status == 0 && err == nil:
			t.Errorf("%+v: got status %s; want a broken connection", fault, resp.Status)
		case status != 0 && err != nil:
			t.Errorf("%+v: %v", fault, err)
		case status != 0 && (resp.StatusCode != status || resp.Header.Get(header) != value):
			t.Errorf("%+v: got status %s, %s %q; want %d and %q", fault, resp.Status, header, resp.Header.Get(header), status, value)
		}
	}
	const count = "X-Prometheus-Remote-Write-Samples-Written"
	f(receivers.Fault{}, 1, 204, count, "")
	f(receivers.Fault{}, 2, 204, count, "1")
	f(receivers.Fault{Down: true}, 1, 0, "", "")
	f(receivers.Fault{LoseResponse: true}, 1, 0, "", "")
	f(receivers.Fault{Status: 429, RetryAfter: 3 * time.Second}, 1, 429, "Retry-After", "3")
	f(receivers.Fault{MaxBytes: 5}, 1, 413, "", "")
	f(receivers.Fault{}, 1, 204, "", "")
	if got := formatWritten(r); got != "a 1, a 2, a 4, a 7" {
		t.Errorf("written: %s", got)
	}
	if n := r.Requests(time.Now().Add(-time.Minute), time.Now()); n != 6 {
		t.Errorf("%d requests; want 6: all but the one sent to the closed port", n)
	}
}

// A test with its own server lets the model write the response.
func TestReceiverRespondsThroughCustomServer(t *testing.T) {
	r := receivers.New(receivers.Config{Kind: receivers.Mimir, Rejections: []receivers.Rejection{{Series: matchID("bad")}}})
	w := httptest.NewRecorder()
	if r.Respond(w, http.Header{}, parsePoints("a 1, bad 1")) || w.Code != http.StatusBadRequest {
		t.Errorf("got status %d", w.Code)
	}
	if w = httptest.NewRecorder(); !r.Respond(w, http.Header{}, parsePoints("a 2")) || w.Code != http.StatusNoContent {
		t.Errorf("got status %d", w.Code)
	}
}
