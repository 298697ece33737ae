package receivers

import (
	"encoding/json"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strconv"

	"go.opentelemetry.io/collector/config/confighttp"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/servers"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry/otlpjson"
)

// Content types of OTLP over HTTP.
const (
	typeProtobuf = "application/x-protobuf"
	typeJSON     = "application/json"
)

// newMux returns the handler for the signals that have a consumer.
func (in *otlpReceiver) newMux(cfg *otlpreceiver.HTTPConfig) (http.Handler, error) {
	paths := map[wire.Signal]otlpreceiver.SanitizedURLPath{
		wire.Metrics: cfg.MetricsURLPath,
		wire.Logs:    cfg.LogsURLPath,
		wire.Traces:  cfg.TracesURLPath,
	}

	mux := http.NewServeMux()
	signalOf := map[string]wire.Signal{}
	for _, signal := range in.listSignals() {
		path := string(paths[signal])
		if other, isTaken := signalOf[path]; isTaken {
			return nil, fmt.Errorf("%s_url_path and %s_url_path are both %s; give each signal its own", other, signal, path)
		}

		signalOf[path] = signal
		mux.HandleFunc(path, in.newHandler(signal))
	}

	for signal, path := range paths {
		if _, isTaken := signalOf[string(path)]; isTaken || path == "" {
			continue
		}

		signalOf[string(path)] = signal
		mux.HandleFunc(string(path), func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, fmt.Sprintf("the receiver's output has no %s", signal), http.StatusNotFound)
		})
	}
	return mux, nil
}

func (in *otlpReceiver) serveHTTP(cfg *otlpreceiver.HTTPConfig) error {
	mux, err := in.newMux(cfg)
	if err != nil {
		return err
	}
	return in.ServeHTTP(&cfg.ServerConfig, mux, confighttp.WithErrorHandler(handleMiddlewareError))
}

// newHandler returns the handler for the requests of one signal.
func (in *otlpReceiver) newHandler(signal wire.Signal) http.HandlerFunc {
	var bodies memory.BufferPool
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			http.Error(w, "405 method not allowed, supported: [POST]", http.StatusMethodNotAllowed)
			return
		}

		format := parseContentType(r)
		if format == "" {
			const message = "415 unsupported media type, supported: [application/json, application/x-protobuf]"
			http.Error(w, message, http.StatusUnsupportedMediaType)
			return
		}

		reserved := in.Memory().ReserveForRequest()
		defer reserved.Release()
		body, err := reserved.ReadInto(bodies.Get(0), r.Body, r.ContentLength)
		defer bodies.Put(body)

		var invalid *otlpjson.PartialError
		if err == nil {
			request := otlpRequest{signal: signal, body: body, isJSON: format == typeJSON, report: in.http}
			invalid, err = in.consumeRequest(r.Context(), request, &reserved)
		} else {
			err = otel.ConvertRequestError(err).Err()
		}
		if err != nil {
			s := status.Convert(err)
			writeStatus(w, format, servers.ConvertToHTTP(s), s)
			return
		}

		w.Header().Set("Content-Type", format)
		if format == typeProtobuf {
			_, _ = w.Write(encodeResponse(invalid))
			return
		}
		if invalid != nil {
			writePartialSuccess(w, signal, invalid)
			return
		}
		_, _ = io.WriteString(w, "{}")
	}
}

// writePartialSuccess writes the response to a request in JSON of which some items are invalid.
func writePartialSuccess(w io.Writer, signal wire.Signal, invalid *otlpjson.PartialError) {
	rejected := otel.SelectBySignal(signal, "rejectedDataPoints", "rejectedLogRecords", "rejectedSpans")
	fields := map[string]string{rejected: strconv.Itoa(invalid.Items), "errorMessage": invalid.Error()}
	_ = json.NewEncoder(w).Encode(map[string]any{"partialSuccess": fields})
}

// parseContentType returns the content type of r, or "" if it is not supported.
func parseContentType(r *http.Request) string {
	switch t, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); t {
	case typeProtobuf, typeJSON:
		return t
	}
	return ""
}

// writeStatus writes an error response in the format of the request.
func writeStatus(w http.ResponseWriter, format string, code int, s *status.Status) {
	marshal := proto.Marshal
	if format == typeJSON {
		marshal = protojson.Marshal
	}
	text, err := marshal(s.Proto())
	if err != nil { // the message is not valid UTF-8
		http.Error(w, http.StatusText(code), code)
		return
	}

	w.Header().Set("Content-Type", format)
	w.WriteHeader(code)
	_, _ = w.Write(text)
}

// handleMiddlewareError responds to a request that the collector's middleware has rejected because
// of its credentials or its compression.
func handleMiddlewareError(w http.ResponseWriter, r *http.Request, message string, code int) {
	c := map[int]codes.Code{
		http.StatusBadRequest:         codes.InvalidArgument,
		http.StatusUnauthorized:       codes.Unauthenticated,
		http.StatusForbidden:          codes.PermissionDenied,
		http.StatusTooManyRequests:    codes.ResourceExhausted,
		http.StatusServiceUnavailable: codes.Unavailable,
	}[code]
	if c == codes.OK {
		c = codes.Unknown
	}

	format := parseContentType(r)
	if format == "" {
		format = typeJSON
	}
	writeStatus(w, format, code, status.New(c, message))
}
