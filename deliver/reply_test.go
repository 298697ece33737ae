package deliver

import (
	"net/http"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
)

func TestRetryAfterIsReadAndBounded(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	f := func(value string, want time.Duration) {
		t.Helper()
		if got := RetryAfter(value, now); got != want {
			t.Errorf("%q is %s; want %s", value, got, want)
		}
	}
	f("", 0)
	f("0", 0)
	f("7", 7*time.Second)
	f("-7", 0)
	f("1.5", 0)
	f("soon", 0)
	f("86400", time.Hour)
	f("9223372036854775807", time.Hour)
	f(now.Add(90*time.Second).Format(http.TimeFormat), 90*time.Second)
	f(now.Add(-time.Minute).Format(http.TimeFormat), 0)
	f(now.AddDate(1, 0, 0).Format(http.TimeFormat), time.Hour)
}

func TestMisdirectedRequestsAreRetried(t *testing.T) {
	f := func(status int, text string, want Outcome) {
		t.Helper()
		if got := (Reply{Status: status, Text: text}).Outcome(); got != want {
			t.Errorf("%d %q is %s; want %s", status, text, got, want)
		}
	}
	f(200, "<!DOCTYPE html><html>", Barred)
	f(200, "\ufeff <HTML>", Barred)
	f(200, "<!-- a long licence", Barred)
	f(200, `<?xml version="1.0"?><html>`, Barred)
	f(400, "<html><title>400 The plain HTTP request was sent to HTTPS port", Barred)
	f(400, "Client sent an HTTP request to an HTTPS server.", Barred)
	f(400, `unsupported path requested: "/loki/api/v1/push"`, Barred)
	f(400, `remoteAddr: "10.0.0.1:5"; requestURI: /write; unsupported path requested: "/write"`, Barred)
	f(400, `invalid line "unsupported path requested"`, Refused)
	f(200, "OK", Taken)
	f(200, "<result>ok</result>", Taken)
	f(400, `label value too long: "<html>"`, Refused)
	f(413, "<html>Request Entity Too Large", TooLarge)
	f(502, "<html>Bad Gateway", Failed)
}

func TestAnswerHasItsFailureAsAValue(t *testing.T) {
	const text = `unsupported path requested: "/push"`
	want := condition.Failure{Status: 400, Detail: "check the URL's path: " + text}
	if got := (Reply{Status: 400, Text: text}).Answer(Barred, Unnamed).Failure; got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestTimeoutsOfProxiesAreTimeouts(t *testing.T) {
	f := func(status int, want bool) {
		t.Helper()
		if got := (Reply{Status: status}).Answer(Failed, Unnamed).TimedOut; got != want {
			t.Errorf("TimedOut is %t for %d", got, status)
		}
	}

	f(http.StatusRequestTimeout, true)
	f(http.StatusGatewayTimeout, true)
	f(http.StatusBadGateway, false)
	f(http.StatusServiceUnavailable, false)
}
