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

// maxList is how many lines the sink gets at a time.
const maxList = 8192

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

// unsaid is the time of a line that was sent without one.
const unsaid = math.MinInt64

// lists are used again by other requests.
var lists = sync.Pool{New: func() any { return new([]logs.Entry) }}

// A request is what was read of one so far. The readers of formats call begin for each set
// of labels, then line for each of its lines.
type request struct {
	receiver *Receiver
	state    *state
	ctx      context.Context
	table    *arrival.Table
	tenant   string
	reserved *memory.Reservation

	found  arrival.Found // for the lines that come
	list   *[]logs.Entry // lines that the sink has not got yet
	taken  int           // lines that it has
	faults faults

	key  []byte
	pair labels.ScratchBuilder
}

// end gives back what the request had.
func (in *request) end() {
	lists.Put(in.list)
	in.state.tables.Give(in.table)
}

// Formats of labels, which tell keys of the table apart.
const (
	fixedLabels = iota
	textLabels
	jsonLabels
)

// begin finds the stream of the lines that come next, by labels as they were sent.
func (in *request) begin(format byte, text []byte, parse func([]byte) (telemetry.Labels, error)) {
	if len(text) > maxLabelsBytes {
		in.found = arrival.Found{Err: errLongLabels}
		in.faults.add(errLongLabels)
		return
	}
	in.key = append(append(append(in.key[:0], format), in.tenant...), 0)
	in.key = append(in.key, text...)
	in.found = in.table.Find(in.key, func() arrival.Found {
		lset, err := parse(text)
		if err == nil {
			return in.find(lset)
		}
		return arrival.Found{Err: fmt.Errorf("labels %s: %w", short(text), err)}
	})
	if in.found.Err != nil {
		in.faults.add(in.found.Err)
	}
}

// fixed makes the lines that come next have the fixed labels alone.
func (in *request) fixed() {
	in.key = append(append(in.key[:0], fixedLabels), in.tenant...)
	in.found = in.table.Find(in.key, func() arrival.Found {
		b := labels.NewBuilder(labels.FromMap(in.state.Labels))
		return arrival.Found{Stream: in.table.Stream(b.Set(logs.LabelTenant, in.tenant).Labels())}
	})
}

// find returns the stream for labels that were sent.
func (in *request) find(lset telemetry.Labels) arrival.Found {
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
		return arrival.Found{Err: fmt.Errorf("labels %s: %w", short([]byte(lset.String())), err)}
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

// line takes one line; its stream is the one that was found last.
func (in *request) line(e logs.Entry) error {
	if in.found.Stream == nil {
		reason := byRules
		if in.found.Err != nil {
			reason = byLabels
			in.faults.lines++
		}
		in.receiver.metrics.dropped.WithLabelValues(reason).Inc()
		return nil
	}
	e.Stream = in.found.Stream
	if n := len(e.Line); n > 0 && e.Line[n-1] == '\n' {
		e.Line = e.Line[:n-1]
	}
	*in.list = append(*in.list, e)
	if len(*in.list) < maxList {
		return nil
	}
	return in.flush()
}

// wrong refuses one line.
func (in *request) wrong(err error) {
	in.faults.add(err)
	in.faults.lines++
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
		if !in.state.IncomingTime || list[i].Time == unsaid {
			list[i].Time = at + int64(i)
		}
	}
	err := in.receiver.append(in.ctx, list)
	if err == nil {
		in.taken += len(list)
	}
	clear(list) // the lines are parts of a body
	*in.list = list[:0]
	return err
}

// meta adds a pair to the metadata of the line that comes. What is added is copied when
// metaDone makes the labels.
func (in *request) meta(name, value []byte) {
	if len(name) > 0 && len(value) > 0 {
		in.pair.Add(telemetry.Text(view(name)), telemetry.Text(view(value)))
	}
}

// metaDone returns the metadata that was added.
func (in *request) metaDone() telemetry.Labels {
	in.pair.Sort()
	lset := in.pair.Labels()
	in.pair.Reset()
	return lset
}

// view returns b as a string that holds as long as b is not changed.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// Faults are what is wrong with labels and lines of a request.
type faults struct {
	first []string // the first maxFaults
	more  int
	lines int // that were refused
}

const maxFaults = 10

func (f *faults) add(err error) {
	if len(f.first) == maxFaults {
		f.more++
		return
	}
	f.first = append(f.first, err.Error())
}

// err returns the text of the answer if something was wrong: unread, which is why the rest
// of the body could not be read, or what add was told.
func (f *faults) err(taken int, unread error) error {
	if unread != nil {
		return fmt.Errorf("%w; took %d lines before that", unread, taken)
	}
	if len(f.first) == 0 {
		return nil
	}
	more := ""
	if f.more > 0 {
		more = fmt.Sprintf("; and %d more", f.more)
	}
	return fmt.Errorf("refused %d lines, took %d: %s%s", f.lines, taken, strings.Join(f.first, "; "), more)
}

// short returns text that fits into an answer.
func short(text []byte) string {
	const most = 200
	if len(text) > most {
		return telemetry.Text(string(text[:most])) + "…"
	}
	return telemetry.Text(string(text))
}
