package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/s2"
	"go.opentelemetry.io/collector/pdata/plog/plogotlp"
	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"

	"github.com/divvy-collector/divvy/testkit/receivers/loki"
	"github.com/divvy-collector/divvy/testkit/receivers/pyroscope"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// deliveries has the items that a backend has accepted, in the order of their arrival. A key
// names a sequence whose order divvy keeps: a stream, a series, or a signal of one tenant.
type deliveries map[string][]string

func (d deliveries) countItems() (n int) {
	for _, items := range d {
		n += len(items)
	}
	return n
}

// joinDeliveries returns the items of all parts, in the order of the parts.
func joinDeliveries(parts ...deliveries) deliveries {
	all := deliveries{}
	for _, part := range parts {
		for key, items := range part {
			all[key] = append(all[key], items...)
		}
	}
	return all
}

// A backendFault returns the status with which a request is rejected, or 0 to accept it.
type backendFault func(tenant string, body []byte) int

// rejectAll is an outage.
func rejectAll(string, []byte) int { return http.StatusServiceUnavailable }

// failOn returns a fault with an internal error for each request that contains one of the words.
func failOn(words ...string) backendFault {
	return func(_ string, body []byte) int {
		if slices.ContainsFunc(words, func(w string) bool { return bytes.Contains(body, []byte(w)) }) {
			return http.StatusInternalServerError
		}
		return 0
	}
}

// throttle returns a fault that rejects all requests of the tenants with 429.
func throttle(tenants ...string) backendFault {
	return func(tenant string, _ []byte) int {
		if slices.Contains(tenants, tenant) {
			return http.StatusTooManyRequests
		}
		return 0
	}
}

// A requestHold delays requests until released is closed.
type requestHold struct {
	released   chan struct{}
	hasRequest atomic.Bool
}

// A storageBackend accepts all signals over HTTP on port 23100, and traces over gRPC on port 25317.
// It records the tenant of a request with a login as USER:PASSWORD@TENANT.
type storageBackend struct {
	ptraceotlp.UnimplementedGRPCServer

	fixture *fixture
	stop    func()                      // closes the servers
	hold    atomic.Pointer[requestHold] // for new HTTP requests; nil: none

	mu       sync.Mutex
	fault    backendFault // nil: none
	loki     *loki.Loki
	metrics  map[string]*writeRecorder // by tenant
	profiles *pyroscope.Server
	otlp     deliveries
	earlier  deliveries // accepted from the first program
}

// startStorageBackend starts a backend that ends with the test.
func startStorageBackend(fx *fixture) *storageBackend {
	fx.t.Helper()
	b := &storageBackend{fixture: fx, stop: func() {}}
	b.reset()
	fx.t.Cleanup(func() { b.stop() })
	return b
}

// listen starts the servers.
func (b *storageBackend) listen() {
	fx := b.fixture
	fx.t.Helper()
	listener, err := testbed.Listen(fx.host + ":25317")
	if err != nil {
		fx.t.Fatal(err)
	}
	grpcServer := grpc.NewServer(grpc.WaitForHandlers(true))
	ptraceotlp.RegisterGRPCServer(grpcServer, b)
	served := make(chan error, 1)
	go func() { served <- grpcServer.Serve(listener) }()
	server := fx.serve(fx.host+":23100", b)
	b.stop = func() {
		server.Close()
		grpcServer.Stop()
		<-served
		served <- nil // for a second call
	}
}

// reset removes the fault and all accepted items. It replaces the servers, because the last
// request of a stopped program may still wait in a socket, and must not be accepted.
func (b *storageBackend) reset() {
	b.stop()
	defer b.listen()
	const anyAge = 200 * 365 * 24 * time.Hour
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fault, b.otlp = nil, deliveries{}
	b.loki = loki.New(loki.Config{MaxAge: anyAge, MaxAhead: anyAge})
	b.metrics = map[string]*writeRecorder{}
	b.profiles = pyroscope.New()
	b.earlier = nil
}

func (b *storageBackend) setFault(f backendFault) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fault = f
}

// ServeHTTP applies the fault and passes the request to the receiver of its protocol.
func (b *storageBackend) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	r.Body = io.NopCloser(bytes.NewReader(body))

	if hold := b.hold.Load(); hold != nil {
		hold.hasRequest.Store(true)
		<-hold.released
	}

	if user, password, ok := r.BasicAuth(); ok {
		r.Header.Set("X-Scope-OrgID", user+":"+password+"@"+r.Header.Get("X-Scope-OrgID"))
	}
	tenant, plain := r.Header.Get("X-Scope-OrgID"), body
	if strings.HasPrefix(r.URL.Path, "/loki/") || strings.HasPrefix(r.URL.Path, "/write/") {
		plain, _ = s2.Decode(nil, body) // the receiver reports an invalid body
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	status := 0
	if b.fault != nil {
		status = b.fault(tenant, plain)
	}

	switch {
	case status != 0:
		http.Error(w, "injected fault", status)
	case strings.HasPrefix(r.URL.Path, "/loki/"):
		b.loki.ServeHTTP(w, r)
	case strings.HasPrefix(r.URL.Path, "/write/"):
		if b.metrics[tenant] == nil {
			b.metrics[tenant] = &writeRecorder{lines: map[string][]string{}}
		}
		b.metrics[tenant].ServeHTTP(w, r)
	case strings.HasPrefix(r.URL.Path, "/v1/"):
		if err := b.recordOTLPLocked(strings.TrimPrefix(r.URL.Path, "/v1/"), tenant, body); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
		}
	default:
		b.profiles.ServeHTTP(w, r)
	}
}

// Export accepts traces over gRPC.
func (b *storageBackend) Export(_ context.Context, r ptraceotlp.ExportRequest) (ptraceotlp.ExportResponse, error) {
	body, err := r.MarshalProto()
	if err != nil {
		return ptraceotlp.NewExportResponse(), err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.fault != nil && b.fault("", body) != 0 {
		return ptraceotlp.NewExportResponse(), grpcstatus.Error(codes.Unavailable, "injected fault")
	}
	return ptraceotlp.NewExportResponse(), b.recordOTLPLocked("traces", "", body)
}

// recordOTLPLocked records each resource of a request as one item in JSON. The caller holds b.mu.
func (b *storageBackend) recordOTLPLocked(signal, tenant string, body []byte) error {
	request := map[string]interface {
		UnmarshalProto([]byte) error
		MarshalJSON() ([]byte, error)
	}{
		"traces": ptraceotlp.NewExportRequest(), "metrics": pmetricotlp.NewExportRequest(), "logs": plogotlp.NewExportRequest(),
	}[signal]
	if err := request.UnmarshalProto(body); err != nil {
		return err
	}
	if logs, ok := request.(plogotlp.ExportRequest); ok {
		clearObservedTimes(logs)
	}
	text, err := request.MarshalJSON()
	if err != nil {
		return err
	}
	var fields map[string][]json.RawMessage
	if err := json.Unmarshal(text, &fields); err != nil {
		return err
	}
	for _, resource := range fields[otlpResourceFields[signal]] {
		item := normalizeJSON(string(resource))
		key := strings.TrimSpace(signal + " " + tenant)
		if match := instancePattern.FindStringSubmatch(item); match != nil {
			key += " from " + match[1]
		}
		b.otlp[key] = append(b.otlp[key], item)
	}
	return nil
}

// instancePattern finds the instance of a resource. Different instances have no common order.
var instancePattern = regexp.MustCompile(`"service.instance.id","value":{"stringValue":"([^"]*)"`)

// otlpResourceFields names the list of resources in a request of each signal.
var otlpResourceFields = map[string]string{"traces": "resourceSpans", "metrics": "resourceMetrics", "logs": "resourceLogs"}

// clearObservedTimes removes the times that otelcol.receiver.filelog takes from the clock.
func clearObservedTimes(r plogotlp.ExportRequest) {
	for _, resource := range r.Logs().ResourceLogs().All() {
		for _, scope := range resource.ScopeLogs().All() {
			for _, record := range scope.LogRecords().All() {
				record.SetObservedTimestamp(0)
			}
		}
	}
}

// normalizeJSON returns valid JSON with sorted fields and without spaces.
func normalizeJSON(text string) string {
	var v any
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		panic(fmt.Sprintf("BUG: %v in %s", err, text))
	}
	out, _ := json.Marshal(v) // a decoded value can be encoded
	return string(out)
}

// listDeliveries returns all items that were accepted since the last reset.
func (b *storageBackend) listDeliveries() deliveries {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := deliveries{}
	add := func(key, item string) { all[key] = append(all[key], item) }
	for _, line := range b.loki.Lines() {
		add(strings.TrimSpace(line.Tenant+" "+line.Labels), formatLokiLine(line))
	}
	for range b.loki.Duplicates() {
		add("duplicates", "a line arrived again")
	}
	for tenant, recorder := range b.metrics {
		maps.Copy(all, listSampleDeliveries(tenant, recorder))
	}
	for _, p := range b.profiles.Pushes() {
		add(strings.TrimSpace(p.URL+" "+p.Labels.String()), formatProfile(p))
	}
	return joinDeliveries(b.earlier, all, b.otlp)
}

// sortUnordered returns d with sorted spans and OTLP logs, which take any free sender.
func (d deliveries) sortUnordered() deliveries {
	sorted := deliveries{}
	for key, items := range d {
		if signal, _, _ := strings.Cut(key, " "); signal == "traces" || signal == "logs" {
			items = slices.Sorted(slices.Values(items))
		}
		sorted[key] = items
	}
	return sorted
}

// listSampleDeliveries returns the samples and exemplars of one tenant.
func listSampleDeliveries(tenant string, recorder *writeRecorder) deliveries {
	all := deliveries{}
	for _, path := range []string{"/write/v1", "/write/v2"} {
		for _, line := range recorder.listLines(path) {
			series, item, _ := strings.Cut(line, "} ")
			key := strings.TrimSpace(tenant + " " + path + " " + series + "}")

			item, isExemplar := strings.CutPrefix(item, "exemplar ")
			if isExemplar {
				key += " exemplars"
			}
			all[key] = append(all[key], item)
		}
	}
	return all
}

// formatLokiLine returns the time, the text and the structured metadata of a line.
func formatLokiLine(line loki.Line) string {
	text := line.Time.UTC().Format(time.RFC3339Nano) + " " + line.Text
	for _, name := range slices.Sorted(maps.Keys(line.Meta)) {
		text += fmt.Sprintf(" [%s=%s]", name, line.Meta[name])
	}
	return text
}

// formatProfile returns the ID, the content type and the bytes of a profile.
func formatProfile(p pyroscope.Push) string {
	return fmt.Sprintf("id=%s type=%s %s", p.ID, p.Header.Get("Content-Type"), p.Raw)
}
