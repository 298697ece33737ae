package otel

import (
	"context"
	"errors"
	"io"
	"mime"
	"net/http"

	"go.opentelemetry.io/collector/pdata/plog/plogotlp"
	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// Types of bodies that OTLP over HTTP has.
const (
	typeProtobuf = "application/x-protobuf"
	typeJSON     = "application/json"
)

// success is the response to an accepted request, by content type. It is the same for all signals.
var success = map[string]string{typeProtobuf: "", typeJSON: "{}"}

// A body is a request of one signal.
type body interface {
	UnmarshalProto([]byte) error
	UnmarshalJSON([]byte) error
}

// routes returns the paths of the signals that are taken.
func (in *intake) routes(cfg *otlpreceiver.HTTPConfig) http.Handler {
	mux := http.NewServeMux()
	if in.metrics != nil {
		mux.HandleFunc(string(cfg.MetricsURLPath), overHTTP(func() (body, func(context.Context) error) {
			r := pmetricotlp.NewExportRequest()
			return r, func(ctx context.Context) error { return in.takeMetrics(ctx, in.http, r.Metrics()) }
		}))
	}
	if in.logs != nil {
		mux.HandleFunc(string(cfg.LogsURLPath), overHTTP(func() (body, func(context.Context) error) {
			r := plogotlp.NewExportRequest()
			return r, func(ctx context.Context) error { return in.takeLogs(ctx, in.http, r.Logs()) }
		}))
	}
	if in.traces != nil {
		mux.HandleFunc(string(cfg.TracesURLPath), overHTTP(func() (body, func(context.Context) error) {
			r := ptraceotlp.NewExportRequest()
			return r, func(ctx context.Context) error { return in.takeTraces(ctx, in.http, r.Traces()) }
		}))
	}
	return mux
}

// overHTTP takes requests of one signal: empty returns one to fill in, and what takes it.
func overHTTP(empty func() (body, func(context.Context) error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			http.Error(w, "405 method not allowed, supported: [POST]", http.StatusMethodNotAllowed)
			return
		}
		format := typeOf(r)
		if format == "" {
			http.Error(w, "415 unsupported media type, supported: [application/json, application/x-protobuf]", http.StatusUnsupportedMediaType)
			return
		}
		request, take := empty()
		text, err := io.ReadAll(r.Body)
		if err == nil && format == typeJSON {
			err = request.UnmarshalJSON(text)
		} else if err == nil {
			err = request.UnmarshalProto(text)
		}
		if tooLarge, ok := errors.AsType[*http.MaxBytesError](err); ok {
			answerHTTP(w, format, http.StatusRequestEntityTooLarge, status.Newf(codes.ResourceExhausted,
				"request body too large: the limit is %d bytes; send smaller requests, or raise max_request_body_size", tooLarge.Limit))
			return
		}
		if err != nil {
			answerHTTP(w, format, http.StatusBadRequest, status.New(codes.InvalidArgument, err.Error()))
			return
		}
		if err := take(r.Context()); err != nil {
			s := status.Convert(err)
			answerHTTP(w, format, statusOf(s.Code()), s)
			return
		}
		w.Header().Set("Content-Type", format)
		_, _ = io.WriteString(w, success[format])
	}
}

// typeOf returns which of the types r has, or "".
func typeOf(r *http.Request) string {
	switch t, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); t {
	case typeProtobuf, typeJSON:
		return t
	}
	return ""
}

// statusOf returns the status of HTTP for one of gRPC, as OTLP has it.
func statusOf(c codes.Code) int {
	switch c {
	case codes.Canceled, codes.DeadlineExceeded, codes.Aborted, codes.OutOfRange, codes.Unavailable, codes.DataLoss:
		return http.StatusServiceUnavailable // the sender tries again
	case codes.ResourceExhausted:
		return http.StatusTooManyRequests // and after a while here
	case codes.InvalidArgument:
		return http.StatusBadRequest
	case codes.Unauthenticated:
		return http.StatusUnauthorized
	case codes.PermissionDenied:
		return http.StatusForbidden
	case codes.Unimplemented:
		return http.StatusNotFound
	}
	return http.StatusInternalServerError
}

// answerHTTP says why a request is refused, in the format that it had.
func answerHTTP(w http.ResponseWriter, format string, code int, s *status.Status) {
	marshal := proto.Marshal
	if format == typeJSON {
		marshal = protojson.Marshal
	}
	text, err := marshal(s.Proto())
	if err != nil { // of a message that is no UTF-8
		http.Error(w, http.StatusText(code), code)
		return
	}
	w.Header().Set("Content-Type", format)
	w.WriteHeader(code)
	_, _ = w.Write(text)
}

// refuseHTTP answers for the library, which has refused r before anybody read it: its
// password or its compression.
func refuseHTTP(w http.ResponseWriter, r *http.Request, message string, code int) {
	c := map[int]codes.Code{
		http.StatusBadRequest: codes.InvalidArgument, http.StatusUnauthorized: codes.Unauthenticated,
		http.StatusForbidden: codes.PermissionDenied, http.StatusTooManyRequests: codes.ResourceExhausted,
		http.StatusServiceUnavailable: codes.Unavailable,
	}[code]
	if c == codes.OK {
		c = codes.Unknown
	}
	format := typeOf(r)
	if format == "" {
		format = typeJSON
	}
	answerHTTP(w, format, code, status.New(c, message))
}
