// Package wire validates, halves, prunes and repairs OTLP requests in protobuf without decoding them.
// It is pure.
//
//	request ─1─► resource ─2─► scope ─2─► span, log record
//	                                 └2─► metric ─5, 7, 9, 10, 11─► data ─1─► data point
//
// The numbers are field numbers. A request has no fields besides its resources, so the
// concatenation of two requests is a request.
//
// Invariant: the halves of a request have its items, in order, each with its resource, scope
// and metric.
package wire

import (
	"iter"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/base/protofield"
)

// A Signal is a kind of telemetry. Its value is the kind of its records on disk.
type Signal uint8

// Signals.
const (
	Metrics Signal = 'm'
	Logs    Signal = 'l'
	Traces  Signal = 't'
)

// Signals lists all signals.
var Signals = [...]Signal{Metrics, Logs, Traces}

// String returns the name that the signal has in paths and configurations.
func (s Signal) String() string { return s.selectName("metrics", "logs", "traces") }

// Items returns the name of the signal's items in the collector's metrics.
func (s Signal) Items() string { return s.selectName("metric_points", "log_records", "spans") }

// Method returns the gRPC method that accepts the signal.
func (s Signal) Method() string {
	service := s.selectName("metrics.v1.Metrics", "logs.v1.Logs", "trace.v1.Trace")
	return "/opentelemetry.proto.collector." + service + "Service/Export"
}

func (s Signal) selectName(metrics, logs, traces string) string {
	switch s {
	case Metrics:
		return metrics
	case Logs:
		return logs
	}
	return traces
}

// A Request is encoded data of one signal.
type Request struct {
	Signal Signal
	Items  int // spans, log records or data points
	Body   []byte
}

// findItems returns the path from a request to its items.
func (s Signal) findItems() fieldPath {
	if s == Metrics {
		return fieldPath{{1}, {2}, {2}, {5, 7, 9, 10, 11}, {1}}
	}
	return fieldPath{{1}, {2}, {2}}
}

// CountItems returns the number of items in Body.
func (r Request) CountItems() int { return r.Signal.findItems().countItems(r.Body) }

// Halve returns r in two parts, or r alone if it has less than two items.
func (r Request) Halve() []Request {
	path := r.Signal.findItems()
	n := path.countItems(r.Body)
	if n < 2 {
		return []Request{r}
	}

	head, tail := path.splitMessage(r.Body, n/2)
	return []Request{{r.Signal, n / 2, head}, {r.Signal, n - n/2, tail}}
}

// A fieldPath leads from a message to its items. It lists the possible field numbers at each depth.
type fieldPath [][]protowire.Number

// walkFields calls f with each field of message, as far as it is well-formed. inner is the message
// in a field of the path, else nil.
func (p fieldPath) walkFields(message []byte, f func(n protowire.Number, field, inner []byte)) {
	for len(message) > 0 {
		n, typ, length := protowire.ConsumeField(message)
		if length < 0 {
			return
		}

		var inner []byte
		if typ == protowire.BytesType && slices.Contains(p[0], n) {
			_, _, tag := protowire.ConsumeTag(message)
			inner, _ = protowire.ConsumeBytes(message[tag:])
		}

		f(n, message[:length], inner)
		message = message[length:]
	}
}

// countItems returns how many items a message has.
func (p fieldPath) countItems(message []byte) (items int) {
	if len(p) == 0 {
		return 1
	}
	p.walkFields(message, func(_ protowire.Number, _, inner []byte) {
		if inner != nil {
			items += p[1:].countItems(inner)
		}
	})
	return items
}

// splitMessage splits a message after its first items. Both parts have all fields that are not on
// the path.
func (p fieldPath) splitMessage(message []byte, first int) (head, tail []byte) {
	p.walkFields(message, func(n protowire.Number, field, inner []byte) {
		if inner == nil {
			head = append(head, field...)
			tail = append(tail, field...)
			return
		}

		items := p[1:].countItems(inner)
		switch {
		case first <= 0:
			tail = append(tail, field...)
		case items <= first:
			head = append(head, field...)
		default:
			a, b := p[1:].splitMessage(inner, first)
			head = protowire.AppendBytes(protowire.AppendTag(head, n, protowire.BytesType), a)
			tail = protowire.AppendBytes(protowire.AppendTag(tail, n, protowire.BytesType), b)
		}
		first -= items
	})
	return head, tail
}

// ByService yields each resource as a request, with its service.name if that is a string.
func (r Request) ByService() iter.Seq2[string, Request] {
	return r.byResource(func(resource []byte) string { return findAttribute(resource, "service.name") })
}

// ByInstance yields each resource as a request, with a text that is equal for resources of the same
// service instance.
func (r Request) ByInstance() iter.Seq2[string, Request] {
	return r.byResource(func(resource []byte) string {
		return findAttribute(resource, "service.name") + "\xff" + findAttribute(resource, "service.instance.id")
	})
}

// byResource yields each resource as a request, with the result of name for its Resource message.
func (r Request) byResource(name func(resource []byte) string) iter.Seq2[string, Request] {
	return func(yield func(string, Request) bool) {
		for b := r.Body; len(b) > 0; {
			tag, content, rest := protofield.Next(b)
			part := Request{r.Signal, r.Items, b[:len(b)-len(rest)]}
			b = rest
			if len(part.Body) < len(r.Body) {
				part.Items = part.CountItems()
			}

			if tag == firstField && !yield(name(protofield.Find(content, firstField)), part) {
				return
			}
		}
	}
}

const (
	firstField  = 1<<3 | protofield.Bytes
	secondField = 2<<3 | protofield.Bytes
)

// findAttribute returns the value of an attribute, or "" unless it is a string.
func findAttribute(resource []byte, key string) string {
	for tag, attribute := range protofield.All(resource) {
		if tag == firstField && string(protofield.Find(attribute, firstField)) == key {
			return string(protofield.Find(protofield.Find(attribute, secondField), firstField))
		}
	}
	return ""
}
