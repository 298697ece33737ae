package trial

import (
	"cmp"
	"context"
	"io"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/receive"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/try/compare"
	"github.com/divvy-collector/divvy/try/querysource"
)

const (
	outputPath      = receive.PathPush // for both signals
	maxRequestBytes = 100 << 20        // the default of loki.source.api
)

// An output receives the requests of the writers, and passes their items to the recorders.
type output struct {
	addSample func(compare.Sample)
	addLine   func(compare.Line)
	addSource func(labels.Labels)

	samples, lines atomic.Int64 // recorded
	lineDecoder    *receive.Receiver
	endpoints      sync.Map     // by the parameter in their URL
	end            atomic.Int64 // of the compared period, in Unix ms; later items are not recorded

	once    sync.Once
	chosen  chan struct{}             // closed when choices is set; requests wait for that
	choices map[string]endpointFilter // by signal
}

func newOutput() *output {
	o := &output{chosen: make(chan struct{}), addSource: func(labels.Labels) {}}
	o.end.Store(math.MaxInt64)
	o.lineDecoder = receive.New(receive.Config{Next: o, MaxBytes: maxRequestBytes, IncomingTime: true})
	return o
}

// addEndpoint returns the URL that replaces that of e.
func (o *output) addEndpoint(key string, e endpoint) string {
	o.endpoints.Store(key, e)
	return "http://trial.invalid" + outputPath + "?endpoint=" + url.QueryEscape(key)
}

// startRecording releases the waiting requests. Only its first call has an effect.
func (o *output) startRecording(choices map[string]endpointFilter) {
	o.once.Do(func() {
		o.choices = choices
		close(o.chosen)
	})
}

// prepareStop lets the writers drain, even if no endpoint has been chosen.
func (o *output) prepareStop() { o.startRecording(nil) }

// followsEnd reports whether an item with the given time is from after the compared period.
func (o *output) followsEnd(ms int64) bool { return ms > o.end.Load() }

func (o *output) isChosen(e endpoint) bool {
	<-o.chosen
	filter := o.choices[e.data]
	return filter != nil && filter(e)
}

// ServeHTTP records a request of a writer.
func (o *output) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	stored, _ := o.endpoints.Load(r.URL.Query().Get("endpoint"))
	e, _ := stored.(endpoint)
	tenant := cmp.Or(r.Header.Get(e.login.TenantHeader), e.tenant)

	switch {
	case e.data == live.Metrics:
		o.serveSamples(w, r, e, tenant)
	case o.isChosen(e):
		r.Header.Set(querysource.TenantHeader, tenant)
		o.lineDecoder.ServeHTTP(w, r)
	default:
		_, _ = io.Copy(io.Discard, r.Body)
	}
}

// recordSources records the streams of lines that have not been processed yet.
func (o *output) recordSources(list []logs.Entry) {
	for i, e := range list {
		if i == 0 || e.Stream != list[i-1].Stream {
			o.addSource(e.Stream.Labels)
		}
	}
}

// Append implements logs.Sink for the decoded lines.
func (o *output) Append(_ context.Context, list []logs.Entry) error {
	var stream *logs.Stream
	var line compare.Line
	for _, e := range list {
		if e.Stream != stream {
			stream = e.Stream
			line.Tenant = stream.Labels.Get(logs.LabelTenant)
			line.Labels = labels.NewBuilder(stream.Labels).Del(logs.LabelTenant).Labels()
		}

		line.Metadata = e.Meta.Copy()
		line.Time = e.Time
		line.Text = string(e.Line)
		if !o.followsEnd(time.Unix(0, e.Time).UnixMilli()) {
			o.addLine(line)
		}
	}

	o.lines.Add(int64(len(list)))
	return nil
}

// serveSamples also decodes the requests of other endpoints, because remote write 2.0 requires a count.
func (o *output) serveSamples(w http.ResponseWriter, r *http.Request, e endpoint, tenant string) {
	isChosen := o.isChosen(e)
	count := 0
	exemplars, err := decodeRequest(r, func(s compare.Sample) {
		count++

		if isChosen && !o.followsEnd(s.Time) {
			s.Tenant = tenant
			o.addSample(s)
			o.samples.Add(1)
		}
	})
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	w.Header().Set("X-Prometheus-Remote-Write-Samples-Written", strconv.Itoa(count))
	w.Header().Set("X-Prometheus-Remote-Write-Exemplars-Written", strconv.Itoa(exemplars))
}
