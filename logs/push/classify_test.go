package push

import (
	"errors"
	"testing"

	"github.com/divvy-collector/divvy/deliver"
)

func TestClassify(t *testing.T) {
	f := func(status int, text string, want deliver.Outcome, reason string, lost int) {
		t.Helper()
		v := classifyResponse(deliver.Reply{Status: status, Text: text}, 100, true)
		if v.Outcome != want || v.reason != reason || v.lost != lost {
			t.Errorf("%d %q is %s, %d lost by %q; want %s, %d, %q", status, text, v.Outcome, v.lost, v.reason, want, lost, reason)
		}
	}
	f(204, "", deliver.Taken, "", 0)
	f(200, "", deliver.Taken, "", 0)
	f(200, "ingestion blocked for user a", deliver.Rejected, "", 0)
	f(260, "ingestion blocked for user a", deliver.Rejected, "", 0)
	f(302, "", deliver.Failed, "", 0)
	f(400, "couldn't parse labels: 1:3: unexpected character", deliver.Refused, "", 0)
	f(400, "something else", deliver.Refused, "", 0)
	f(400, "entry with timestamp 1 ignored, reason: 'entry too far behind', total ignored: 7 out of 9 for stream: {}", deliver.Stored, "too_far_behind", 7)
	f(400, "entry with timestamp 1 ignored, total ignored: 700 out of 900", deliver.Stored, "http_400", 100)
	f(400, "entry for stream '{}' has timestamp too old: x", deliver.Stored, "too_old", 1)
	f(400, "Max entry size '1' bytes exceeded\nMax entry size '1' bytes exceeded", deliver.Stored, lineTooLong, 2)
	f(400, "stream '{}' has label value too long", deliver.Stored, "labels", 1)
	f(400, `cannot parse common params from request: cannot parse accountID from "acme"`, deliver.Barred, "", 0)
	f(401, "", deliver.Barred, "", 0)
	f(403, "", deliver.Barred, "", 0)
	f(404, "", deliver.Barred, "", 0)
	f(413, "", deliver.TooLarge, "", 0)
	f(429, "Ingestion rate limit exceeded for user a", deliver.Failed, "", 0)
	f(429, "maximum active stream limit exceeded when trying to create stream {a=\"b\"}", deliver.Stored, streamLimited, 1)
	f(500, "", deliver.Failed, "", 0)
	f(503, "", deliver.Failed, "", 0)
	if v := classifyResponse(deliver.Reply{Err: errors.New("reset")}, 1, true); v.Outcome != deliver.Failed {
		t.Errorf("a network error is classified as %s", v.Outcome)
	}
	if v := classifyResponse(deliver.Reply{Status: 429}, 1, false); v.Outcome != deliver.Rejected {
		t.Errorf("429 is %s without retry_on_http_429", v.Outcome)
	}
	if v := classifyResponse(deliver.Reply{Status: 400, Text: "couldn't parse labels"}, 1, true); v.Blame != deliver.OfSeries {
		t.Error("a label error is not blamed on a series")
	}
}

func TestReasonsThatAlloyHasAreKept(t *testing.T) {
	for _, reason := range []string{lineTooLong, streamLimited} {
		if got := toAlloyReason(reason); got != reason {
			t.Errorf("got %s; want %s", got, reason)
		}
	}
}
