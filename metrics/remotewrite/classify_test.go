package remotewrite

import (
	"errors"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
)

func TestClassify(t *testing.T) {
	const rw1, rw2, md = wire.KindWrite1, wire.KindWrite2, wire.KindMetadata1
	keep := Queue{Retry429: true}
	f := func(r response, kind uint8, q Queue, want deliver.Outcome) {
		t.Helper()
		if got, _ := classifyResponse(r, kind, q); got != want {
			t.Errorf("%d %q %v of kind %d is %s; want %s", r.Status, r.Text, r.Err, kind, got, want)
		}
	}
	withText := func(status int, text string) response {
		return response{Status: status, Text: text}
	}
	code := func(status int) response { return withText(status, "") }
	for _, kind := range []uint8{rw1, rw2, md} {
		for status, want := range map[int]deliver.Outcome{
			200: deliver.Taken, 204: deliver.Taken,
			301: deliver.Failed, 308: deliver.Failed, 408: deliver.Failed, 425: deliver.Failed, 429: deliver.Failed,
			500: deliver.Failed, 502: deliver.Failed, 503: deliver.Failed, 504: deliver.Failed,
			401: deliver.Barred, 403: deliver.Barred, 404: deliver.Barred, 405: deliver.Barred, 407: deliver.Barred,
			413: deliver.TooLarge,
		} {
			f(code(status), kind, keep, want)
		}
		f(response{Err: errors.New("connection reset")}, kind, keep, deliver.Failed)
		f(code(429), kind, Queue{}, deliver.Rejected)
		f(code(401), kind, Queue{DropBarred: true}, deliver.Rejected)
		f(code(500), kind, Queue{DropBarred: true}, deliver.Failed)
	}
	f(withText(400, "out of order sample"), md, keep, deliver.Rejected)
	f(withText(429, "ingestion rate limit (25000) exceeded while adding 500 samples"), rw1, keep, deliver.Failed)
	f(withText(429, "per-user series limit (local limit: 0 global limit: 3000000) exceeded"), rw1, keep, deliver.Stored)
	f(withText(400, "received message larger than max (5 vs 4)"), rw1, keep, deliver.TooLarge)
	f(withText(400, "Bad Request"), rw1, keep, deliver.Rejected)
	f(withText(400, `{"code":400,"message":"Bad Request"}`), rw1, keep, deliver.Rejected)
	f(withText(400, "invalid request payload"), rw1, keep, deliver.Rejected)
	f(withText(400, "too many HA clusters (limit: 500)"), rw1, keep, deliver.Rejected)
	f(withText(400, "Client sent an HTTP request to an HTTPS server."), rw1, keep, deliver.Barred)
	f(withText(400, "<html>\r\n<head><title>400 Bad Request</title></head>"), rw1, keep, deliver.Barred)
	f(withText(400, "MemoryCircuitBreakerError"), rw1, keep, deliver.Failed)
	f(response{Status: 400, Text: "out of order sample for series {}", confirmed: true, written: 3}, rw2, keep, deliver.Stored)
	f(response{Status: 400, Text: "out of order sample for series {}", confirmed: true}, rw2, keep, deliver.Stored)
}

// Receivers word the same cause differently.
func TestErrorTextDeterminesRejectionCause(t *testing.T) {
	f := func(text string, want deliver.Blame) {
		t.Helper()
		if o, b := classifyResponse(response{Status: 400, Text: text}, wire.KindWrite1, Queue{}); b != want {
			t.Errorf("%q is %s with blame %d; want blame %d", text, o, b, want)
		}
	}
	f("out of order sample", deliver.OutOfOrder)
	f("failed pushing to ingester: user=x: the sample has been rejected because another sample with a more recent timestamp has already been ingested (err-mimir-sample-out-of-order)", deliver.OutOfOrder)
	f("add 3 samples: out of order sample", deliver.OutOfOrder)
	f("the sample has been rejected because its timestamp is too old (err-mimir-sample-timestamp-too-old)", deliver.TooOld)
	f("out of bounds", deliver.TooOld)
	f("user=1: err: out of order exemplar. timestamp=…, series={}, exemplar={}", deliver.OfValue)
	f("duplicate sample for timestamp", deliver.OfValue)
	f("out of bounds: timestamp is too far in the future", deliver.OfValue)
	f("per-user series limit of 150000 exceeded (err-mimir-max-series-per-user)", deliver.OfSeries)
	f("label value too long", deliver.OfSeries)
	f(`invalid label name "9"`, deliver.OfSeries)
	f("partial write: points beyond retention policy dropped=1", deliver.Unnamed)
	f("snappy: corrupt input", deliver.Unnamed)
	f("", deliver.Unnamed)
}

func TestErrorPatternsAreLowerCase(t *testing.T) {
	for _, p := range errorPatterns {
		if p.text != strings.ToLower(p.text) || p.receivers == "" {
			t.Errorf("%+v", p)
		}
	}
}

// The texts follow the receivers' sources. A wrong "stored" would lose the valid samples of a request.
func TestTextShowsWhetherTheValidPartIsStored(t *testing.T) {
	f := func(status int, text string, want deliver.Outcome) {
		t.Helper()
		r := response{Status: status, Text: text}
		if got, _ := classifyResponse(r, wire.KindWrite1, Queue{Retry429: true}); got != want {
			t.Errorf("%d %q is %s, want %s", status, text, got, want)
		}
	}

	// Mimir
	f(400, "per-metric series limit of 10 exceeded (err-mimir-max-series-per-metric)", deliver.Stored)
	f(429, "the request has been rejected because of the active series limit (err-mimir-max-active-series)", deliver.Stored)
	f(400, "received a series whose label value length exceeds the limit, label: 'a', value: 'xxxx", deliver.Stored)
	f(400, "too many HA clusters (err-mimir-tenant-too-many-ha-clusters)", deliver.Rejected)
	f(400, "it is larger than the allowed limit (err-mimir-distributor-max-write-message-size)", deliver.TooLarge)
	f(429, "the tenant exceeded the ingestion rate limit (err-mimir-tenant-max-ingestion-rate)", deliver.Failed)
	f(503, "failed pushing to ingester a: (err-mimir-ingester-max-series)", deliver.Failed)

	// Cortex
	f(400, `series has too many labels (actual: 40, limit: 30) series: 'errors{reason="quota exceeded"}'`, deliver.Stored)
	f(400, "maxFailure (quorum) on a given error family, user=a: per-labelset series limit of 5 exceeded", deliver.Stored)
	f(400, `user=a: err: duplicate sample for timestamp 1; overrides not allowed. series={a="b"}`, deliver.Stored)
	f(400, "empty labels found", deliver.Refused)

	// Thanos
	f(409, "add 12 samples: out of order sample", deliver.Stored)
	f(429, "tenant is above active series limit", deliver.Failed)
	f(503, "2 errors: add 12 samples: out of order sample; not ready", deliver.Failed)

	// Prometheus
	f(400, "out of order sample", deliver.Refused)
	f(400, "out of bounds", deliver.Refused)
	f(400, "duplicate sample for timestamp 1; overrides not allowed: existing 1, new value 2", deliver.Refused)
}
