package otlpclient

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/divvy-collector/divvy/deliver"
)

// formatOutcome formats the fields of a that the tests compare.
func formatOutcome(a deliver.Answer) string {
	text := a.Outcome.String()
	if a.Broken {
		text += ", broken"
	}
	if a.RetryAfter > 0 {
		text += ", wait " + a.RetryAfter.String()
	}
	return text
}

func TestGRPCDropsOnlyInvalidRequests(t *testing.T) {
	f := func(want string, s *status.Status) {
		t.Helper()
		if got := formatOutcome(classifyGRPCError(s.Err())); got != want {
			t.Errorf("%v: %s; want %s", s, got, want)
		}
	}
	later, _ := status.New(codes.Unavailable, "").WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(7 * time.Second)})
	f("taken", nil)
	f("failed, wait 7s", later)
	f("failed", status.New(codes.ResourceExhausted, "RATE_LIMITED: ingestion rate limit exceeded"))
	f("failed, broken", status.New(codes.Internal, ""))
	f("too large", status.New(codes.ResourceExhausted, "grpc: received message larger than max (5 vs. 4)"))
	f("too large", status.New(codes.ResourceExhausted, "Received message exceeds the maximum configured message size."))
	f("too large", status.New(codes.OutOfRange, "Error, decoded message length too large: found 5 bytes"))
	f("barred", status.New(codes.Unknown, `unexpected HTTP status code received from server: 200 (OK); transport: received unexpected content-type "text/html"`))
	f("barred", status.New(codes.Unauthenticated, ""))
	f("rejected", status.New(codes.InvalidArgument, ""))
}

func TestHTTPDropsOnlyInvalidRequests(t *testing.T) {
	f := func(want string, code int, header http.Header, body string) {
		t.Helper()
		if a, r := classifyHTTPResponse(code, header, []byte(body)); fmt.Sprint(formatOutcome(a), " ", r, " ", a.Text) != want {
			t.Errorf("%d %q: %s %v %s; want %s", code, body, formatOutcome(a), r, a.Text, want)
		}
	}
	f("taken {0 } ", 204, nil, "")
	f("taken {3 old} ", 200, nil, "\n\x07\x08\x03\x12\x03old")
	f("taken {3 old} ", 200, http.Header{"Content-Type": {"application/json"}}, `{"partialSuccess": {"rejectedDataPoints": "3", "errorMessage": "old"}}`)
	f("failed, wait 7s {0 } 429 Too Many Requests", 429, http.Header{"Retry-After": {"7"}}, "")
	f("failed, broken {0 } 500 Internal Server Error: oops", 500, nil, "oops")
	f("too large {0 } 413 Request Entity Too Large", 413, nil, "")
	f("too large {0 } 400 Bad Request: http: request body too large", 400, nil, "http: request body too large")
	f("barred {0 } 400 Bad Request: plain HTTP was sent to a TLS port: use https:// in the URL", 400, nil, "<html>The plain HTTP request was sent to HTTPS port")
	f("barred {0 } 415 Unsupported Media Type", 415, nil, "")
	f("rejected {0 } 400 Bad Request: no name", 400, nil, "\x08\x03\x12\x07no name")
}

func FuzzHTTPResponse(f *testing.F) {
	f.Add(200, "application/json", []byte(`{"partialSuccess": {"rejectedSpans": 1e99}}`))
	f.Add(400, "", []byte("\x12\x01\xff"))
	f.Fuzz(func(t *testing.T, code int, typ string, body []byte) {
		a, _ := classifyHTTPResponse(code, http.Header{"Content-Type": {typ}}, body)
		if (a.Outcome == deliver.Taken) != (code/100 == 2 && !strings.Contains(a.Text, "web page")) || !utf8.ValidString(a.Text) {
			t.Errorf("%d is read as %+v", code, a)
		}
	})
}

func TestGRPCToAnHTTPPortNamesTheOtherExporter(t *testing.T) {
	err := status.Error(codes.Unavailable, "error reading server preface: http2: frame too large")
	if a := classifyGRPCError(err); a.Outcome != deliver.Failed || !strings.Contains(a.Text, "otelcol.exporter.otlphttp") {
		t.Errorf("got %+v", a)
	}
}

func TestGRPCHandshakeFailureNamesCipherSuites(t *testing.T) {
	err := status.Error(codes.Unavailable, `connection error: desc = "transport: authentication handshake failed: remote error: tls: handshake failure"`)
	if a := classifyGRPCError(err); a.Outcome != deliver.Failed || !strings.Contains(a.Text, "cipher_suites") {
		t.Errorf("got %+v", a)
	}
}
