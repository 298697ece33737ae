package graph

import (
	"fmt"
	"reflect"
	"regexp"
	"time"

	"github.com/alecthomas/units"
	"github.com/grafana/alloy/syntax/ast"
)

// Arguments have the same names in all components, so their ranges are stated once, by name. The
// ranges exclude values with which a component would spin, panic or exhaust the memory.

// minDuration is the shortest non-zero duration.
const minDuration = time.Millisecond

// maxDecisionWait is the limit of decision_wait, for each second of which a batch is allocated.
const maxDecisionWait = 24 * time.Hour

var (
	periodName    = regexp.MustCompile(`(interval|frequency|period|backoff|_loop)$`)
	toleranceName = regexp.MustCompile(`(offset|tolerance)$`) // may be any duration
)

// maxCounts has the limits of numbers for which goroutines are started or slots are allocated.
var maxCounts = map[string]float64{
	"concurrency": 1e4, "max_shards": 1e4, "min_shards": 1e4, "num_consumers": 1e4, "processors": 1e4,
	"readers": 1e4, "request_concurrency": 1e4, "topic_workers": 1e4, "workers": 1e4,

	"event_queue_size": 1e7, "expected_new_traces_per_sec": 1e7, "max_concurrent_files": 1e7,
	"max_queue_length": 1e7, "queue_size": 1e7, "udp_queue_size": 1e7, "num_traces": 1e8,
}

// maxOptionalCounts is like maxCounts, for numbers whose negative values stand for the default.
var maxOptionalCounts = map[string]float64{"max_octets": float64(maxBufferBytes), "polls_to_archive": 1e6}

// maxBufferBytes is the limit of the sizes in minBufferBytes, which are allocated at once.
const maxBufferBytes = units.GiB

var minBufferBytes = map[string]units.Base2Bytes{
	"fingerprint_size": 0, "initial_buffer_size": 0, "max_log_size": 0, "max_packet_size": 1,
	"read_buffer_size": 0, "socket_buffer_size": 0, "write_buffer_size": 0,
}

// checkRanges reports the arguments of b, and of the blocks in it, that are out of range.
func (r *reporter) checkRanges(b *ast.BlockStmt, t reflect.Type, vars Vars) {
	s, _ := schemaOf(t)
	for _, stmt := range b.Body {
		switch stmt := stmt.(type) {
		case *ast.AttributeStmt:
			name := stmt.Name.Name
			if name == "queue_size" && b.GetBlockName() == "sending_queue" {
				continue // that queue is on disk
			}

			evaluate := func(to any) bool { return evaluateInto(stmt.Value, to, vars) == nil }
			if want := findRange(name, derefType(s.attrs[name].typ), evaluate); want != "" {
				r.errorAtNode(stmt.Value, "%s must be %s", name, want)
			}
		case *ast.BlockStmt:
			r.checkRanges(stmt, s.blocks[stmt.GetBlockName()].typ, vars)
		}
	}
}

// findRange returns the range of an argument if its value is outside, or else "".
func findRange(name string, t reflect.Type, evaluate func(to any) bool) string {
	if t == reflect.TypeFor[time.Duration]() && !toleranceName.MatchString(name) {
		if want := findDurationRange(name, evaluate); want != "" {
			return want
		}
	}

	var count float64
	if limit, limited := maxCounts[name]; limited && evaluate(&count) {
		if count < 0 || count > limit {
			return fmt.Sprintf("between 0 and %.0f", limit)
		}
	}
	if limit, limited := maxOptionalCounts[name]; limited && evaluate(&count) && count > limit {
		return fmt.Sprintf("at most %.0f", limit)
	}

	if minimum, limited := minBufferBytes[name]; limited {
		return findSizeRange(minimum, evaluate)
	}
	return ""
}

// findDurationRange is findRange for a duration.
func findDurationRange(name string, evaluate func(to any) bool) string {
	var duration time.Duration
	if !evaluate(&duration) {
		return ""
	}

	switch {
	case duration > 0 && duration < minDuration, duration < 0 && periodName.MatchString(name):
		return "at least " + minDuration.String()
	case name == "max_connection_age" && duration < 0: // gRPC panics at the first connection
		return "at least 0s"
	case name == "decision_wait" && duration > maxDecisionWait:
		return "at most " + maxDecisionWait.String()
	}
	return ""
}

// findSizeRange is findRange for the size of a buffer.
func findSizeRange(minimum units.Base2Bytes, evaluate func(to any) bool) string {
	var text string
	if !evaluate(&text) {
		return ""
	}

	size, err := units.ParseBase2Bytes(text)
	var count float64
	if evaluate(&count) { // a number without a unit
		size = units.Base2Bytes(min(count, 2*float64(maxBufferBytes)))
	} else if err != nil {
		return ""
	}

	if size < minimum || size > maxBufferBytes {
		return fmt.Sprintf("between %s and %s", minimum, maxBufferBytes)
	}
	return ""
}
