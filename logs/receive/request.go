package receive

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"
	"unsafe"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/logsource"
	"github.com/divvy-collector/divvy/logs/timestamps"
	"github.com/divvy-collector/divvy/telemetry"
)

// maxBatchLines is how many lines the sink gets at a time.
const maxBatchLines = 8192

// The limits of a request. Loki allows 15 labels and a tenant of 150 bytes by default.
const (
	maxLabels      = 500 // of a stream; building them takes quadratic time
	maxLabelsBytes = 1 << 20
	maxTenantBytes = 512
	maxMetaPairs   = 1000 // of a line; Loki allows 128 by default
)

var (
	errManyLabels = fmt.Errorf("a stream has more than %d labels", maxLabels)
	errLongLabels = fmt.Errorf("the labels of a stream have more than %d bytes", maxLabelsBytes)
	errManyPairs  = fmt.Errorf("a line has more than %d pairs of metadata", maxMetaPairs)
)

// noTimestamp is the time of a line that was sent without one.
const noTimestamp = math.MinInt64

// batchPool recycles batches between requests.
var batchPool = sync.Pool{New: func() any { return new([]logs.Entry) }}

// A request is the parsing state of one HTTP request. Parsers call startStream for each label set,
// then addLine for each of its lines.
type request struct {
	receiver *Receiver
	config   *activeConfig
	ctx      context.Context
	table    *logsource.StreamTable
	tenant   string
	reserved *memory.Reservation

	found      logsource.FoundStream // the current stream
	list       *[]logs.Entry         // lines not yet forwarded
	accepted   int                   // lines that the sink has accepted
	rejections rejectionList
	times      timestamps.Retainer

	// Later components may repeat the labels for each line. These are their bytes.
	expanded        int64 // of all lines
	pendingExpanded int64 // of list

	key         []byte
	metaPairs   int // of the next line
	metaBuilder labels.ScratchBuilder
}

// releaseBuffers returns the batch and the table for reuse.
func (in *request) releaseBuffers() {
	batchPool.Put(in.list)
	in.config.tables.Give(in.table)
}

// Label formats, which prefix the keys of the table.
const (
	fixedLabels = iota
	textLabels
	jsonLabels
)

// startStream selects the stream for the following lines, from the unparsed labels in text.
func (in *request) startStream(format byte, text []byte, parse func([]byte) (telemetry.Labels, error)) {
	if len(text) > maxLabelsBytes {
		in.found = logsource.FoundStream{Err: errLongLabels}
		in.rejections.add(errLongLabels)
		return
	}

	in.key = append(in.key[:0], format)
	in.key = append(in.key, in.tenant...)
	in.key = append(in.key, 0)
	in.key = append(in.key, text...)

	in.found = in.table.Find(in.key, func() logsource.FoundStream {
		lset, err := parse(text)
		if err == nil {
			return in.resolveStream(lset)
		}
		return logsource.FoundStream{Err: fmt.Errorf("labels %s: %w", truncateText(text), err)}
	})
	if in.found.Err != nil {
		in.rejections.add(in.found.Err)
	}
}

// startFixedStream selects the stream that has only the fixed labels.
func (in *request) startFixedStream() {
	in.key = append(in.key[:0], fixedLabels)
	in.key = append(in.key, in.tenant...)

	in.found = in.table.Find(in.key, func() logsource.FoundStream {
		b := labels.NewBuilder(labels.FromMap(in.config.Labels))
		return logsource.FoundStream{Stream: in.table.Stream(b.Set(logs.LabelTenant, in.tenant).Labels())}
	})
}

// resolveStream applies the fixed labels and the rules to the sender's labels.
func (in *request) resolveStream(lset telemetry.Labels) logsource.FoundStream {
	b := labels.NewBuilder(lset)
	for name, value := range in.config.Labels {
		b.Set(name, value)
	}
	lset = b.Labels()
	if lset.IsEmpty() {
		return logsource.FoundStream{Err: errors.New("labels {}: a stream needs one label at least")}
	}

	after, keep := logsource.RelabelStream(in.config.Rules, lset)
	if !keep || after.IsEmpty() {
		return logsource.FoundStream{}
	}
	if err := checkNames(after); err != nil {
		return logsource.FoundStream{Err: fmt.Errorf("labels %s: %w", truncateText([]byte(lset.String())), err)}
	}

	b.Reset(after)
	return logsource.FoundStream{Stream: in.table.Stream(b.Set(logs.LabelTenant, in.tenant).Labels())}
}

// checkNames rejects a label without a name. Any other name, such as service.name, is valid: a
// writer renames labels that its receiver cannot parse.
func checkNames(lset telemetry.Labels) error {
	return lset.Validate(func(l labels.Label) error {
		if l.Name == "" {
			return errNoName
		}
		return nil
	})
}

var errNoName = errors.New("a label has no name")

// addLine adds a line to the current stream.
func (in *request) addLine(e logs.Entry) error {
	if in.metaPairs > maxMetaPairs {
		in.rejectLine(errManyPairs)
		return nil
	}
	in.metaPairs = 0

	if in.found.Stream == nil {
		reason := byRules
		if in.found.Err != nil {
			reason = byLabels
			in.rejections.lines++
		}
		in.receiver.metrics.dropped.WithLabelValues(reason).Inc()
		return nil
	}

	e.Stream = in.found.Stream
	if n := len(e.Line); n > 0 && e.Line[n-1] == '\n' {
		e.Line = e.Line[:n-1]
	}

	labelBytes := int64(e.Stream.Labels.ByteSize())
	in.expanded += labelBytes
	in.pendingExpanded += labelBytes
	if err := memory.CheckExpansion(in.expanded); err != nil {
		return err
	}

	*in.list = append(*in.list, e)
	if len(*in.list) < maxBatchLines && in.pendingExpanded < memory.PartBytes {
		return nil
	}
	return in.flush()
}

// rejectLine records and counts an invalid line.
func (in *request) rejectLine(err error) {
	in.metaPairs = 0
	in.metaBuilder.Reset()
	in.rejections.add(err)
	in.rejections.lines++
	in.receiver.metrics.dropped.WithLabelValues(byContent).Inc()
}

// streamBytes is the garbage that a line of a new stream leaves in the later components.
const streamBytes = 2 << 10

// flush forwards the pending lines to the sink.
func (in *request) flush() error {
	list := *in.list
	if len(list) == 0 {
		return nil
	}

	in.receiver.memory.Throttle(len(list) * streamBytes)
	in.assignTimes(list)

	err := in.receiver.forwardLines(in.ctx, list)
	if err == nil {
		in.accepted += len(list)
	}

	clear(list) // the lines alias a body
	*in.list = list[:0]
	in.pendingExpanded = 0
	return err
}

// assignTimes replaces the times of the sender that are not to be kept.
func (in *request) assignTimes(list []logs.Entry) {
	at := in.receiver.clock.Take(time.Now().UnixNano(), len(list))
	for i := range list {
		e := &list[i]
		isKept := in.config.IncomingTime && e.Time != noTimestamp
		if in.config.RecentTime {
			e.Time, isKept = in.times.Retain(e.Time, at)
		}
		if !isKept {
			e.Time = at + int64(i)
		}
	}
}

// addMeta adds a pair to the metadata of the next line. The bytes are not copied until finishMeta.
func (in *request) addMeta(name, value []byte) {
	in.metaPairs++
	if len(name) > 0 && len(value) > 0 && in.metaPairs <= maxMetaPairs {
		in.metaBuilder.Add(telemetry.Text(unsafeString(name)), telemetry.Text(unsafeString(value)))
	}
}

// finishMeta returns the metadata that was added.
func (in *request) finishMeta() telemetry.Labels {
	in.metaBuilder.Sort()
	lset := in.metaBuilder.Labels()
	in.metaBuilder.Reset()
	return lset
}

// unsafeString returns b as a string without copying. It is valid until b is modified.
func unsafeString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// A rejectionList collects the errors in the labels and lines of a request.
type rejectionList struct {
	first []string // the first maxRejections messages
	more  int
	lines int // number of rejected lines
}

const maxRejections = 10

func (l *rejectionList) add(err error) {
	if len(l.first) == maxRejections {
		l.more++
		return
	}
	l.first = append(l.first, err.Error())
}

// toError returns the error for the response, or nil. fatal is the error that stopped the
// processing of the body, if any, and takes precedence over the collected errors.
func (l *rejectionList) toError(accepted int, fatal error) error {
	if fatal != nil {
		return fmt.Errorf("%w; accepted %d lines before that", fatal, accepted)
	}
	if len(l.first) == 0 {
		return nil
	}

	more := ""
	if l.more > 0 {
		more = fmt.Sprintf("; and %d more", l.more)
	}
	return fmt.Errorf("rejected %d lines, accepted %d: %s%s", l.lines, accepted, strings.Join(l.first, "; "), more)
}

// truncateText shortens text for use in an error message.
func truncateText(text []byte) string {
	const maxLen = 200
	if len(text) > maxLen {
		return telemetry.Text(string(text[:maxLen])) + "…"
	}
	return telemetry.Text(string(text))
}
