package listener

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/divvy-collector/divvy/base/accounting"
)

// countRequests counts the POST and PUT requests that next accepts or rejects. Other methods come
// from health checks and browsers.
func countRequests(ledger *accounting.Ledger, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost && r.Method != http.MethodPut {
			next.ServeHTTP(w, r)
			return
		}

		response := &recordingWriter{ResponseWriter: w}
		next.ServeHTTP(response, r)
		if response.code < http.StatusBadRequest {
			ledger.AddForwarded(accounting.Requests, 1, nil)
			return
		}

		sender, _, _ := net.SplitHostPort(r.RemoteAddr)
		ledger.AddFailed(accounting.Requests, 1, accounting.Failure{
			Error:   fmt.Sprintf("HTTP %d for %.100s: %s", response.code, r.URL.Path, removeContent(response.readMessage())),
			Example: fmt.Sprintf("from %s (%.100s)", sender, r.UserAgent()),
			Subject: fmt.Sprintf("%.100s", r.URL.Path),
			Status:  response.code,
		})
	})
}

// removeContent returns a response without the parts in which the JSON decoder of OTLP quotes the request.
// Only the sender and live debugging may see data.
func removeContent(message string) string {
	message, _, _ = strings.Cut(message, ", error found in #")
	if operation, _, isNumber := strings.Cut(message, "strconv."); isNumber {
		return operation + "invalid number"
	}
	return message
}

// CountHandshake counts a TLS handshake that has failed with err as a rejected request. A connection
// that only ends or stays silent comes from a health check.
func CountHandshake(ledger *accounting.Ledger, from net.Addr, err error) {
	op, isOp := errors.AsType[*net.OpError](err)
	isNetworkError := isOp && op.Net != "" // an alert has no Net
	hasEnded := errors.Is(err, io.EOF) || errors.Is(err, context.Canceled)
	if err == nil || isNetworkError || hasEnded {
		return
	}

	ledger.AddFailed(accounting.Requests, 1, accounting.Failure{
		Error:   "TLS handshake: " + err.Error(),
		Example: fmt.Sprint("from ", from),
		Subject: "TLS",
		Status:  accounting.InvalidInput,
	})
}

// countClosed counts a failed handshake of a closed connection. Handshake returns the cached error.
func countClosed(ctx context.Context, c net.Conn) {
	if secure, ok := c.(*tls.Conn); ok {
		CountHandshake(accounting.FromContext(ctx), c.RemoteAddr(), secure.Handshake())
	}
}

// countHandshakes adds countClosed to the ConnState of a server.
func countHandshakes(ctx context.Context, next func(net.Conn, http.ConnState)) func(net.Conn, http.ConnState) {
	return func(c net.Conn, state http.ConnState) {
		next(c, state)
		if state == http.StateClosed {
			countClosed(ctx, c)
		}
	}
}

// A recordingWriter keeps the status and the beginning of an error response.
type recordingWriter struct {
	http.ResponseWriter
	code int
	body []byte
}

func (w *recordingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *recordingWriter) WriteHeader(code int) {
	w.code = code
	w.ResponseWriter.WriteHeader(code)
}

func (w *recordingWriter) Write(p []byte) (int, error) {
	if w.code >= http.StatusBadRequest {
		w.body = append(w.body, p[:min(len(p), accounting.MaxTextBytes-len(w.body))]...)
	}
	return w.ResponseWriter.Write(p)
}

// readMessage returns the text of the response, which OTLP, Connect and Firehose wrap in a status.
func (w *recordingWriter) readMessage() string {
	var s status.Status
	switch w.Header().Get("Content-Type") {
	case "application/x-protobuf":
		_ = proto.Unmarshal(w.body, &s)
	case "application/json":
		_ = json.Unmarshal(w.body, &struct{ Message, ErrorMessage *string }{&s.Message, &s.Message})
	default:
		s.Message = strings.TrimSpace(string(w.body))
	}
	return cmp.Or(s.Message, http.StatusText(w.code))
}
