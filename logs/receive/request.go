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

	"github.com/divvy-collector/divvy/internal/memory"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/arrival"
	"github.com/divvy-collector/divvy/telemetry"
)

// maxBatchLines is how many lines the sink gets at a time.
const maxBatchLines = 8192

// The limits of a request. Loki allows 15 labels and a tenant of 150 bytes by default.
const (
	maxLabels      = 500 // of a stream; building them takes quadratic time
	maxLabelsBytes = 1 << 20
	maxTenantBytes = 512
)

var (
	errManyLabels = fmt.Errorf("a stream has more than %d labels", maxLabels)
	errLongLabels = fmt.Errorf("the labels of a stream have more than %d bytes", maxLabelsBytes)
)

// noTimestamp is the time of a line that was sent without one.
const noTimestamp = math.MinInt64

// batchPool are used again by other requests.
var batchPool = sync.Pool{New: func() any { return new([]logs.Entry) }}

// A request is what was read of one so far. The readers of formats call begin for each set
// of labels, then line for each of its lines.
type request struct {
	receiver *Receiver
	state    *state
	ctx      context.Context
	table    *arrival.Table
	tenant   string
	reserved *memory.Reservation

	found      arrival.Found // for the lines that come
	list       *[]logs.Entry // lines that the sink has not got yet
	accepted   int           // lines that it has
	rejections rejectionList

	key   []byte
	meta0 labels.ScratchBuilder
}

// releaseBuffers gives back what the request had.
func (in *request) releaseBuffers() {
	batchPool.Put(in.list)
	in.state.tables.Give(in.table)
}

// Formats of labels, which tell keys of the table apart.
const (
	fixedLabels = iota
	textLabels
	jsonLabels
)

// startStream finds the stream of the lines that come next, by labels as they were sent.
func (in *request) startStream(format byte, text []byte, parse func([]byte) (telemetry.Labels, error)) {
	if len(text) > maxLabelsBytes {
		in.found = arrival.Found{Err: errLongLabels}
		in.rejections.add(errLongLabels)
		return
	}
	in.key = append(append(append(in.key[:0], format), in.tenant...), 0)
	in.key = append(in.key, text...)
	in.found = in.table.Find(in.key, func() arrival.Found {
		lset, err := parse(text)
		if err == nil {
			return in.resolveStream(lset)
		}
		return arrival.Found{Err: fmt.Errorf("labels %s: %w", truncateText(text), err)}
	})
	if in.found.Err != nil {
		in.rejections.add(in.found.Err)
	}
}

// startFixedStream makes the lines that come next have the fixed labels alone.
func (in *request) startFixedStream() {
	in.key = append(append(in.key[:0], fixedLabels), in.tenant...)
	in.found = in.table.Find(in.key, func() arrival.Found {
		b := labels.NewBuilder(labels.FromMap(in.state.Labels))
		return arrival.Found{Stream: in.table.Stream(b.Set(logs.LabelTenant, in.tenant).Labels())}
	})
}

// resolveStream returns the stream for labels that were sent.
func (in *request) resolveStream(lset telemetry.Labels) arrival.Found {
	b := labels.NewBuilder(lset)
	for name, value := range in.state.Labels {
		b.Set(name, value)
	}
	lset = b.Labels()
	if lset.IsEmpty() {
		return arrival.Found{Err: errors.New("labels {}: a stream needs one label at least")}
	}
	after, keep := arrival.Labels(in.state.Rules, lset)
	if !keep || after.IsEmpty() {
		return arrival.Found{}
	}
	if err := checkNames(after); err != nil {
		return arrival.Found{Err: fmt.Errorf("labels %s: %w", truncateText([]byte(lset.String())), err)}
	}
	b.Reset(after)
	return arrival.Found{Stream: in.table.Stream(b.Set(logs.LabelTenant, in.tenant).Labels())}
}

// checkNames reports a label without a name. Any other name is good, such as service.name:
// whoever sends lines to a receiver that cannot read it sends another one.
func checkNames(lset telemetry.Labels) error {
	return lset.Validate(func(l labels.Label) error {
		if l.Name == "" {
			return errNoName
		}
		return nil
	})
}

var errNoName = errors.New("a label has no name")

// addLine takes one line; its stream is the one that was found last.
func (in *request) addLine(e logs.Entry) error {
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
	*in.list = append(*in.list, e)
	if len(*in.list) < maxBatchLines {
		return nil
	}
	return in.flush()
}

// rejectLine refuses one line.
func (in *request) rejectLine(err error) {
	in.rejections.add(err)
	in.rejections.lines++
	in.receiver.metrics.dropped.WithLabelValues(byContent).Inc()
}

// streamBytes is the garbage that a line of a new stream leaves in the later components.
const streamBytes = 2 << 10

// flush gives the sink what it has not got yet.
func (in *request) flush() error {
	list := *in.list
	if len(list) == 0 {
		return nil
	}
	in.receiver.memory.Throttle(len(list) * streamBytes)
	at := in.receiver.clock.Take(time.Now().UnixNano(), len(list))
	for i := range list {
		if !in.state.IncomingTime || list[i].Time == noTimestamp {
			list[i].Time = at + int64(i)
		}
	}
	err := in.receiver.forwardLines(in.ctx, list)
	if err == nil {
		in.accepted += len(list)
	}
	clear(list) // the lines are parts of a body
	*in.list = list[:0]
	return err
}

// addMeta adds a pair to the metadata of the line that comes. What is added is copied when
// finishMeta makes the labels.
func (in *request) addMeta(name, value []byte) {
	if len(name) > 0 && len(value) > 0 {
		in.meta0.Add(telemetry.Text(unsafeString(name)), telemetry.Text(unsafeString(value)))
	}
}

// finishMeta returns the metadata that was added.
func (in *request) finishMeta() telemetry.Labels {
	in.meta0.Sort()
	lset := in.meta0.Labels()
	in.meta0.Reset()
	return lset
}

// unsafeString returns b as a string that holds as long as b is not changed.
func unsafeString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// Faults are what is wrong with labels and lines of a request.
type rejectionList struct {
	first []string // the first maxRejections
	more  int
	lines int // that were refused
}

const maxRejections = 10

func (f *rejectionList) add(err error) {
	if len(f.first) == maxRejections {
		f.more++
		return
	}
	f.first = append(f.first, err.Error())
}

// toError returns the text of the answer if something was wrong: unread, which is why the rest
// of the body could not be read, or what add was told.
func (f *rejectionList) toError(accepted int, fatal error) error {
	if fatal != nil {
		return fmt.Errorf("%w; took %d lines before that", fatal, accepted)
	}
	if len(f.first) == 0 {
		return nil
	}
	more := ""
	if f.more > 0 {
		more = fmt.Sprintf("; and %d more", f.more)
	}
	return fmt.Errorf("refused %d lines, took %d: %s%s", f.lines, accepted, strings.Join(f.first, "; "), more)
}

// truncateText returns text that fits into an answer.
func truncateText(text []byte) string {
	const maxLen = 200
	if len(text) > maxLen {
		return telemetry.Text(string(text[:maxLen])) + "…"
	}
	return telemetry.Text(string(text))
}
