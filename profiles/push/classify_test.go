package push

import (
	"net/http"
	"testing"

	"github.com/divvy-collector/divvy/deliver"
)

func TestClassify(t *testing.T) {
	e := Endpoint{Retry429: true, MaxRetries: 5}
	f := func(status int, kind uint8, want deliver.Outcome, tries int) {
		t.Helper()
		if got, n := classifyReply(deliver.Reply{Status: status}, kind, e); got != want || n != tries {
			t.Errorf("%d is %s, dropped after %d; want %s, %d", status, got, n, want, tries)
		}
	}
	for _, kind := range []uint8{kindPush, kindIngest} {
		f(200, kind, deliver.Taken, 0)
		f(204, kind, deliver.Taken, 0)
		f(302, kind, deliver.Failed, 0)
		f(400, kind, deliver.Rejected, 0)
		f(401, kind, deliver.Barred, 0)
		f(404, kind, deliver.Barred, 0)
		f(408, kind, deliver.Failed, 0)
		f(409, kind, deliver.Failed, 5)
		f(413, kind, deliver.Rejected, 0)
		f(429, kind, deliver.Failed, 0)
		f(500, kind, deliver.Failed, 5)
		f(501, kind, deliver.Failed, 5)
		f(502, kind, deliver.Failed, 0)
		f(503, kind, deliver.Failed, 0)
	}
	f(422, kindPush, deliver.Rejected, 0)
	f(422, kindIngest, deliver.Failed, ingest422Retries)
	if got, tries := classifyReply(deliver.Reply{Err: http.ErrServerClosed}, kindPush, Endpoint{}); got != deliver.Failed || tries != 0 {
		t.Errorf("no response is %s, dropped after %d", got, tries)
	}
	if got, _ := classifyReply(deliver.Reply{Status: 429}, kindPush, Endpoint{}); got != deliver.Rejected {
		t.Errorf("429 is %s without retry_on_http_429", got)
	}
}
