package incidents

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"
	"go.opentelemetry.io/collector/client"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/logs"
	logpush "github.com/divvy-collector/divvy/logs/push"
	"github.com/divvy-collector/divvy/metrics/remotewrite"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/store"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/profiles"
	profilepush "github.com/divvy-collector/divvy/profiles/push"
	"github.com/divvy-collector/divvy/telemetry"
)

// A signal is a writer with the default settings of its component.
type signal struct {
	name          string
	version       int // of remote write
	isStrict      bool
	isSearched    bool // a request with a failing item is divided; otherwise it fails as a whole
	healthySeries int  // of a target
	tenantWait    time.Duration
	hangWait      time.Duration // the timeout and backoff of a hanging request, if later data must not pass it

	start         func(*testing.T, *receiver) (write func([]item))
	countRequests func(items int) int // for one call of write, without an incident
}

var (
	samples1 = newSampleSignal(1, remotewrite.Message1, decodeSamples1)
	samples2 = newSampleSignal(2, remotewrite.Message2, decodeSamples2)
	spans    = newOTLPSignal(wire.Traces, encodeSpans)
	records  = newOTLPSignal(wire.Logs, encodeRecords)
	points   = newOTLPSignal(wire.Metrics, encodePoints)

	lines = signal{
		name:          "lines",
		isSearched:    true,
		healthySeries: 20,
		start:         startLines,
		countRequests: func(items int) int { return 4 + items/5000 },
	}
	profileSignal = signal{
		name:          "profiles",
		healthySeries: 10,
		hangWait:      10*time.Second + 500*time.Millisecond,
		start:         startProfiles,
		countRequests: func(items int) int { return items },
	}
)

var signals = []signal{samples1, samples2, lines, spans, records, points, profileSignal}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// runUntilEnd runs a writer until the test ends.
func runUntilEnd(t *testing.T, run func(context.Context) error) {
	done := make(chan error)
	go func() { done <- run(t.Context()) }()

	t.Cleanup(func() { check(t, <-done) })
	synctest.Wait()
}

func decompress(body []byte) []byte {
	raw, _ := s2.Decode(nil, body) // the items of an invalid request are missing in the end
	return raw
}

func newSampleSignal(version int, message string, decode func(string, []byte) []item) signal {
	start := func(t *testing.T, r *receiver) func([]item) {
		endpoint := remotewrite.Endpoint{URL: receiverURL, Message: message, Window: time.Hour, Queue: remotewrite.Queue{Retry429: true}}
		w, err := remotewrite.New(remotewrite.Config{Endpoints: []remotewrite.Endpoint{endpoint}, Dir: "data", FS: vfs.NewMem(), Dial: r.serve(t, decode)})
		check(t, err)
		runUntilEnd(t, w.Run)
		r.status = func() deliver.Status { return w.Status()[0] }

		return func(items []item) {
			b := telemetry.Batch{Key: xxhash.Sum64String(items[0].target), Epoch: w.Epoch()}
			for _, i := range items {
				b.Samples = append(b.Samples, telemetry.Sample{Handle: w.Resolve(i.toLabels("__name__"), nil), T: i.time})
			}
			check(t, w.Append(&b))
		}
	}

	return signal{
		name:          fmt.Sprint("samples", version),
		version:       version,
		isStrict:      true,
		isSearched:    true,
		healthySeries: 50,
		tenantWait:    5 * time.Second,
		start:         start,
		countRequests: func(items int) int { return 1 + items/2000 },
	}
}

func newSample(tenant string, lset labels.Labels, at int64) item {
	id, _ := strconv.Atoi(lset.Get("id"))
	return item{tenant: tenant, target: lset.Get("instance"), name: lset.Get("__name__"), id: id, time: at}
}

func decodeSamples1(tenant string, body []byte) (list []item) {
	var request prompb.WriteRequest
	_ = request.Unmarshal(decompress(body))

	var b labels.ScratchBuilder
	for _, series := range request.Timeseries {
		list = append(list, newSample(tenant, series.ToLabels(&b, nil), series.Samples[0].Timestamp))
	}
	return list
}

func decodeSamples2(tenant string, body []byte) (list []item) {
	var request writev2.Request
	_ = request.Unmarshal(decompress(body))

	var b labels.ScratchBuilder
	for _, series := range request.Timeseries {
		lset, _ := series.ToLabels(&b, request.Symbols)
		list = append(list, newSample(tenant, lset, series.Samples[0].Timestamp))
	}
	return list
}

func startLines(t *testing.T, r *receiver) func([]item) {
	decode := func(tenant string, body []byte) []item { return findItems(tenant, decompress(body)) }
	endpoint := logpush.Endpoint{URL: receiverURL, Retry429: true, BatchWait: time.Second}
	w, err := logpush.New(logpush.Config{Endpoints: []logpush.Endpoint{endpoint}, Dir: "data", FS: vfs.NewMem(), Dial: r.serve(t, decode)})
	check(t, err)
	runUntilEnd(t, w.Run)
	r.status = func() deliver.Status { return w.Status()[0] }

	streams := map[item]*logs.Stream{}
	return func(items []item) {
		var entries []logs.Entry
		for _, i := range items {
			stream := cmp.Or(streams[i.withoutTime()], &logs.Stream{Labels: i.toLabels("name")})
			streams[i.withoutTime()] = stream
			entries = append(entries, logs.Entry{Stream: stream, Time: time.UnixMilli(i.time).UnixNano(), Line: []byte(i.String())})
		}
		check(t, w.Append(t.Context(), entries))
	}
}

func startProfiles(t *testing.T, r *receiver) func([]item) {
	endpoint := profilepush.Endpoint{URL: receiverURL, Retry429: true, MaxRetries: 10}
	w, err := profilepush.New(profilepush.Config{Endpoints: []profilepush.Endpoint{endpoint}, Dir: "data", FS: vfs.NewMem(), Dial: r.serve(t, findItems)})
	check(t, err)
	runUntilEnd(t, w.Run)
	r.status = func() deliver.Status { return w.Status()[0] }

	return func(items []item) {
		for _, i := range items {
			lset := labels.NewBuilder(i.toLabels("__name__")).Set("service_name", "shop").Labels()
			check(t, w.Append(t.Context(), []profiles.Profile{{Labels: lset, Raw: []byte(i.String())}}))
		}
	}
}

// itemsPerExport is the size of the requests of an OTLP sender.
const itemsPerExport = 20

func newOTLPSignal(kind wire.Signal, encode func([]item) ([]byte, error)) signal {
	start := func(t *testing.T, r *receiver) func([]item) {
		settings := store.Settings{Lanes: 10, MinBackoff: 5 * time.Second, MaxBackoff: 30 * time.Second, Needs: otel.Needs{Headers: []string{"tenant"}}}
		exporter := otel.NewGate("exporter")
		exporter.Open(otel.Input{Encoded: r.postOTLP})
		s := store.New(store.Config{URL: receiverURL, Dir: "data", FS: vfs.NewMem()}, exporter, settings)
		r.status = func() deliver.Status { return s.Status()[0] }
		runUntilEnd(t, s.Run)

		return func(items []item) {
			ctx := t.Context()
			if tenant := items[0].tenant; tenant != "" {
				ctx = client.NewContext(ctx, client.Info{Metadata: client.NewMetadata(map[string][]string{"tenant": {tenant}})})
			}

			for part := range slices.Chunk(items, itemsPerExport) {
				body, err := encode(part)
				check(t, err)
				check(t, s.Gate().Forward(ctx, wire.Request{Signal: kind, Items: len(part), Body: body}))
			}
		}
	}

	var hangWait time.Duration
	if kind == wire.Metrics {
		hangWait = 30*time.Second + 5*time.Second
	}

	return signal{
		name:          "otlp " + kind.String(),
		hangWait:      hangWait,
		isStrict:      kind == wire.Metrics,
		healthySeries: 10,
		start:         start,
		countRequests: func(items int) int { return 1 + items/itemsPerExport },
	}
}

// postOTLP stands for an exporter with its default timeout.
func (r *receiver) postOTLP(ctx context.Context, request wire.Request) otel.Reply {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()

	tenant := strings.Join(client.FromContext(ctx).Metadata.Get("tenant"), "")
	response := r.write(ctx, findItems(tenant, request.Body))

	reply := deliver.Reply{Status: response.Status, Text: response.Text, RetryAfter: response.RetryAfter, Err: ctx.Err()}
	outcome := reply.Outcome()
	if outcome == deliver.Refused {
		outcome = deliver.Rejected
	}
	return otel.Reply{Answer: reply.Answer(outcome, deliver.Unnamed)}
}

func encodeSpans(items []item) ([]byte, error) {
	data := ptrace.NewTraces()
	list := data.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
	for _, i := range items {
		list.AppendEmpty().SetName(i.String())
	}
	return new(ptrace.ProtoMarshaler).MarshalTraces(data)
}

func encodeRecords(items []item) ([]byte, error) {
	data := plog.NewLogs()
	list := data.ResourceLogs().AppendEmpty().ScopeLogs().AppendEmpty().LogRecords()
	for _, i := range items {
		list.AppendEmpty().Body().SetStr(i.String())
	}
	return new(plog.ProtoMarshaler).MarshalLogs(data)
}

func encodePoints(items []item) ([]byte, error) {
	data := pmetric.NewMetrics()
	list := data.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics()
	for _, i := range items {
		m := list.AppendEmpty()
		m.SetName(i.String())
		m.SetEmptyGauge().DataPoints().AppendEmpty().SetIntValue(1)
	}
	return new(pmetric.ProtoMarshaler).MarshalMetrics(data)
}
