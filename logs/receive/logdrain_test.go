package receive

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/logsource/sourcetest"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

func postBody(h http.Handler, target, body string, headers ...string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, target, strings.NewReader(body))
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	h.ServeHTTP(w, r)
	return w
}

func encodeFrame(text string) string {
	message := "<190>1 2026-03-01T10:00:00.5+00:00 host app web.1 - " + text + "\n"
	return fmt.Sprint(len(message), " ", message)
}

func encodeRecords(records ...[]byte) string {
	var list []string
	for _, r := range records {
		list = append(list, fmt.Sprintf(`{"data": %q}`, base64.StdEncoding.EncodeToString(r)))
	}
	return `{"requestId": "r1", "timestamp": 1772359200123, "records": [` + strings.Join(list, ",") + `]}`
}

const subscription = `{"messageType": "DATA_MESSAGE", "owner": "12", "logGroup": "g", "logStream": "s", "subscriptionFilters": ["a", "b"],
	"logEvents": [{"id": "1", "timestamp": 1772359100001, "message": "one"}, {"id": "2", "timestamp": 1772359100002, "message": "two"}]}`

func checkEntry(t *testing.T, e logs.Entry, ms int64, want string) {
	t.Helper()
	if got := e.Stream.Labels.String(); got != want || e.Time != ms*1e6 {
		t.Errorf("got %d %s\nwant %d %s", e.Time/1e6, got, ms, want)
	}
}

func TestHerokuSkipsOnlyInvalidMessages(t *testing.T) {
	flow := live.NewFlow()
	source, sink := sourcetest.NewSource(flow)
	body := encodeFrame("GET / 200") + "5 junk\n" + encodeFrame("zwei\nZeilen ä") + "99 cut"
	if w := postBody(NewHeroku(DrainConfig{Source: source}), "/?env=a&env=b", body, "X-Scope-OrgID", "shop"); w.Code != http.StatusNoContent {
		t.Fatal(w)
	}
	sink.CheckLines(t, "GET / 200", "zwei\nZeilen ä")
	checkEntry(t, sink.Entries()[0], 1772359200500,
		`{__tenant_id__="shop", heroku_drain_app="app", heroku_drain_host="host", heroku_drain_log_id="-", heroku_drain_param_env="a,b", heroku_drain_proc="web.1"}`)
	if c := flow.Ledger().CountAdded(accounting.Lines); c.Out != 2 || c.Failed != 2 {
		t.Errorf("the balance is %+v", c)
	}
}

func TestFirehoseDecodesEachKindOfRecord(t *testing.T) {
	flow := live.NewFlow()
	source, sink := sourcetest.NewSource(flow)
	body := encodeRecords([]byte("direct\n"), fuzztest.Gzip([]byte(subscription)), []byte(gzipMagic+"damaged"),
		fuzztest.Gzip(make([]byte, maxRecordBytes+1)), fuzztest.Gzip([]byte("compressed")))
	w := postBody(NewFirehose(DrainConfig{Source: source}), "/", string(fuzztest.Gzip([]byte(body))), "Content-Encoding", "gzip", requestIDHeader, "r1",
		"X-Amz-Firehose-Common-Attributes", `{"commonAttributes": {"lbl_costCenter-id": "7", "other": "x"}}`)
	if w.Code != http.StatusOK || !regexp.MustCompile(`^\{"requestId":"r1","timestamp":\d{13}\}`).Match(w.Body.Bytes()) {
		t.Fatal(w)
	}
	sink.CheckLines(t, "direct", "one", "two", "compressed")
	checkEntry(t, sink.Entries()[0], 1772359200123, `{aws_firehose_request_id="r1", cost_center_id="7"}`)
	checkEntry(t, sink.Entries()[2], 1772359100002, `{aws_cw_log_group="g", aws_cw_log_stream="s", aws_cw_matched_filters="a,b", `+
		`aws_cw_msg_type="DATA_MESSAGE", aws_firehose_request_id="r1", aws_owner="12", cost_center_id="7"}`)
	if c := flow.Ledger().CountAdded(accounting.Lines); c.Out != 4 || c.Failed != 2 {
		t.Errorf("the balance is %+v", c)
	}
}

func TestRejectedRequestsHaveAStatusAndAReason(t *testing.T) {
	source, sink := sourcetest.NewSource(nil)
	heroku, firehose := NewHeroku(DrainConfig{Source: source}), NewFirehose(DrainConfig{Source: source})
	f := func(h http.Handler, body, want string, headers ...string) {
		t.Helper()
		if w := postBody(h, "/", body, headers...); !regexp.MustCompile(want).MatchString(fmt.Sprint(w.Code, " ", w.Body)) {
			t.Errorf("got %d %s; want %s", w.Code, w.Body, want)
		}
	}
	f(heroku, "plain text", "^400 .*logplex")
	f(heroku, encodeFrame("a"), "^415 ", "Content-Encoding", "br")
	f(firehose, "{}", "^400 .*records")
	f(firehose, strings.Repeat("[", 10000), "^400 .*nested")
	sink.Fails.Store(true)
	f(heroku, encodeFrame("a"), "^503 .*disk is full")
	firehose.SetAccessKey("key")
	f(firehose, encodeRecords([]byte("a")), "^401 ", "X-Amz-Firehose-Access-Key", "other")
	f(firehose, encodeRecords([]byte("a")), "^503 .*errorMessage.*disk is full", "X-Amz-Firehose-Access-Key", "key")
	sink.CheckLines(t)
}

func FuzzRequests(f *testing.F) {
	f.Add(encodeFrame("a"), "")
	f.Add(subscription, `{"commonAttributes": {"lbl_a": "b"}}`)
	f.Add(encodeRecords([]byte("a")), "")
	f.Fuzz(func(t *testing.T, body, attributes string) {
		source, _ := sourcetest.NewSource(nil)
		wrapped := encodeRecords(fuzztest.Gzip([]byte(body)))
		fuzztest.CheckCost(t, len(body)+len(attributes), func() {
			postBody(NewHeroku(DrainConfig{Source: source}), "/", body)
			postBody(NewFirehose(DrainConfig{Source: source}), "/", body)
			if w := postBody(NewFirehose(DrainConfig{Source: source}), "/", wrapped, "X-Amz-Firehose-Common-Attributes", attributes); w.Code != http.StatusOK {
				t.Errorf("one record has failed its request: %v", w)
			}
		})
	})
}
