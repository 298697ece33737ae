package e2e

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// A responseCase is an endpoint whose receiver returns scripted responses.
type responseCase struct {
	message string // empty: 1.0
	queue   string // arguments of queue_config
	respond func(n int, r *writeRequest, h http.Header) (status int, text string)
	check   func(b *scriptedBackend) error // returns nil once the case has passed
}

// checkRetried succeeds once the first request was rejected and every rejected sample was later
// accepted, in order. It ignores missing samples with the label defect.
func checkRetried(b *scriptedBackend) error {
	last := map[string]int64{}
	for _, r := range b.requests() {
		for _, e := range r.series {
			at := e.samples[0].Timestamp
			if r.isAccepted() && at < last[e.key()] {
				return fmt.Errorf("%v: %d was accepted after %d", e.labels, at, last[e.key()])
			} else if r.isAccepted() {
				last[e.key()] = at
			}
		}
	}
	accepted, rejected := b.countSamples()
	if all := b.requests(); len(all) == 0 || all[0].isAccepted() || len(rejected) > 0 || len(accepted) == 0 {
		return fmt.Errorf("of %d requests, %d samples were accepted and %d only rejected", len(all), len(accepted), len(rejected))
	}
	return nil
}

// failInitially responds with status for two seconds after the first request.
func failInitially(status int) func(int, *writeRequest, http.Header) (int, string) {
	var first time.Time
	return func(n int, r *writeRequest, _ http.Header) (int, string) {
		if n == 0 {
			first = r.at
		}
		if r.at.Sub(first) < 2*time.Second {
			return status, "no"
		}
		return 0, ""
	}
}

// checkRetriedWithBackoff is checkRetried with a limit on the number of requests: a backoff that
// starts at 30 ms and doubles allows 7 in two seconds.
func checkRetriedWithBackoff(b *scriptedBackend) error {
	if n := slices.IndexFunc(b.requests(), func(r *writeRequest) bool { return r.isAccepted() }); n > 12 {
		return fmt.Errorf("%d requests within two seconds", n)
	}
	return checkRetried(b)
}

// checkDropped succeeds once later requests have arrived without the samples of the first request,
// which was rejected.
func checkDropped(b *scriptedBackend) error {
	all := b.requests()
	if len(all) < 4 {
		return fmt.Errorf("%d requests", len(all))
	}
	for _, e := range all[0].series {
		for _, r := range all[1:] {
			if slices.ContainsFunc(r.series, func(o sentSeries) bool {
				return o.key() == e.key() && o.samples[0].Timestamp == e.samples[0].Timestamp
			}) {
				return errors.New("rejected samples were sent again")
			}
		}
	}
	return nil
}

// checkFewDuplicates succeeds once the first five scrapes have arrived with few valid samples sent
// twice. The receiver stores the valid part of a request that it rejects.
func checkFewDuplicates(b *scriptedBackend) error {
	sent, times := map[sampleID]int{}, map[int64]bool{}
	total := 0
	for _, r := range b.requests() {
		for _, e := range r.series {
			if at := e.samples[0].Timestamp; e.label("defect") == "" && (times[at] || len(times) < 5) {
				times[at] = true
				sent[sampleID{e.key(), at}]++
				total++
			}
		}
	}
	if len(times) < 5 || total*2 > len(sent)*3 {
		return fmt.Errorf("%d samples of %d scrapes were sent %d times", len(sent), len(times), total)
	}
	return nil
}

// hasDefectLabel reports whether r has a series with the label defect.
func hasDefectLabel(r *writeRequest) bool {
	return slices.ContainsFunc(r.series, func(e sentSeries) bool { return e.label("defect") != "" })
}

// rejectVersion returns a responder that rejects one protocol version with status.
func rejectVersion(rejected string, status int) func(int, *writeRequest, http.Header) (int, string) {
	return func(_ int, r *writeRequest, _ http.Header) (int, string) {
		if (r.v2 != nil) == (rejected == message2) {
			return status, http.StatusText(status)
		}
		return 0, ""
	}
}

// listResponseCases returns the responses that the specifications cover, by expected behaviour.
// Where divvy differs on purpose, the name starts with "differs".
func listResponseCases() map[string]responseCase {
	first := func(status int, text string) func(int, *writeRequest, http.Header) (int, string) {
		return func(n int, _ *writeRequest, _ http.Header) (int, string) {
			if n == 0 {
				return status, text
			}
			return 0, ""
		}
	}
	return map[string]responseCase{
		"500 is retried with backoff":       {respond: failInitially(500), check: checkRetriedWithBackoff},
		"503 is retried with backoff":       {respond: failInitially(503), check: checkRetriedWithBackoff, message: message2},
		"400 to the whole request is final": {respond: first(400, "bad request"), check: checkDropped},
		"422 to the whole request is final": {respond: first(422, "no"), check: checkDropped, message: message2},
		"429 is final if so configured": {
			respond: first(429, "slow down"), check: checkDropped, queue: "retry_on_http_429 = false",
		},
		"404 is final if so configured": {
			respond: first(404, "nobody here"), check: checkDropped, queue: "retry_on_http_4xx = false",
		},
		"429 is retried, not before Retry-After": {
			respond: func(n int, _ *writeRequest, h http.Header) (int, string) {
				if n > 0 {
					return 0, ""
				}
				h.Set("Retry-After", "2")
				return 429, "slow down"
			},
			check: func(b *scriptedBackend) error {
				if all := b.requests(); len(all) > 1 && all[1].at.Sub(all[0].at) < 1900*time.Millisecond {
					return fmt.Errorf("retried after %s", all[1].at.Sub(all[0].at))
				}
				return checkRetried(b)
			},
		},
		"415 to 2.0 switches to 1.0":           {message: message2, respond: rejectVersion(message2, 415), check: checkRetried},
		"400 to the first 2.0 switches to 1.0": {message: message2, respond: rejectVersion(message2, 400), check: checkRetried},
		"415 to 1.0 switches to 2.0":           {respond: rejectVersion(message1, 415), check: checkRetried},
		"204 to 2.0 without written counts counts as 415": {
			message: message2, check: checkRetried,
			respond: func(_ int, r *writeRequest, h http.Header) (int, string) {
				if r.v2 == nil {
					return 0, ""
				}
				clear(h)
				r.unread = true
				return 0, ""
			},
		},
		// The specifications drop samples on every 4xx except 429. A wrong password or address does
		// not make the samples invalid, so divvy keeps them.
		"differs: 401 is retried": {respond: failInitially(401), check: checkRetriedWithBackoff},
		"differs: 403 is retried": {respond: failInitially(403), check: checkRetriedWithBackoff, message: message2},
		"differs: 404 is retried": {respond: failInitially(404), check: checkRetriedWithBackoff},
		// With an all-or-none receiver, dropping the request would lose valid samples.
		"differs: 400 for one series drops only that series": {
			check: checkRetried,
			respond: func(_ int, r *writeRequest, _ http.Header) (int, string) {
				if hasDefectLabel(r) {
					return 400, "out of bounds"
				}
				return 0, ""
			},
		},
		// A request that is too large can be split.
		"differs: 413 leads to smaller requests": {
			check: checkRetried,
			respond: func(_ int, r *writeRequest, _ http.Header) (int, string) {
				if len(r.series) > 4 {
					return 413, "too large"
				}
				return 0, ""
			},
		},
		"samples that a rejection reports as written are not sent again": {
			message: message2, check: checkFewDuplicates,
			respond: func(_ int, r *writeRequest, h http.Header) (int, string) {
				if !hasDefectLabel(r) {
					return 0, ""
				}
				h.Set("X-Prometheus-Remote-Write-Samples-Written", fmt.Sprint(len(r.series)-1))
				return 400, `out of order sample for series {__name__="bad", defect="yes"}`
			},
		},
	}
}

// Each response is handled as the specifications require, except for documented differences.
func TestRemoteWriteResponsesAreHandled(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, testbed.FleetConfig{Targets: 1, Series: 1})
	mux := http.NewServeMux()
	receivers := map[string]*scriptedBackend{}
	all := listResponseCases()
	mux.Handle("/plain", serveOpenMetrics(func(int) string {
		return "# TYPE good gauge\ngood{n=\"1\"} 1\ngood{n=\"2\"} 2\n# TYPE bad gauge\nbad{defect=\"yes\"} 3\n"
	}))
	cfg := fx.formatScrape("plain", "") + "prometheus.remote_write \"sink\" {\n"
	names := slices.Sorted(maps.Keys(all))
	for i, name := range names {
		receivers[name] = &scriptedBackend{respond: all[name].respond}
		mux.Handle(fmt.Sprintf("/push/%d", i), receivers[name])
		cfg += fmt.Sprintf(`  endpoint {
    url              = "http://%s:29101/push/%d"
    protobuf_message = %q
    queue_config {
      max_shards = 1
      %s
    }
    metadata_config {
      send = false
    }
  }
`, fx.host, i, cmp.Or(all[name].message, message1), all[name].queue)
	}
	server := fx.serve(fx.host+":29101", mux)
	defer server.Close()
	d := fx.newDivvy()
	d.args = []string{"--stability.level=experimental"}
	d.configure(cfg + "}\n")
	d.start()
	end := time.Now().Add(20 * time.Second) // shared, because the cases run concurrently
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			err := all[name].check(receivers[name])
			for ; err != nil && time.Now().Before(end); err = all[name].check(receivers[name]) {
				fx.wait(20 * time.Millisecond)
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
	t.Run("a rejection is logged with the response body", func(t *testing.T) {
		if log, err := os.ReadFile(d.path("log")); err != nil || !strings.Contains(string(log), "bad request") {
			t.Errorf("the response body is not in the log; %v", err)
		}
	})
}
