package kubeevents

import (
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// An event is one version of a Kubernetes event, formatted as a line.
type event struct {
	version   uint64
	time      time.Time
	namespace string // of the event; empty if the involved object is cluster-scoped
	line      []byte
}

// convertEvent formats an event as a line. It fails if the resource version is not a number.
func convertEvent(e *corev1.Event, asJSON bool) (event, error) {
	version, err := strconv.ParseUint(e.ResourceVersion, 10, 64)
	if err != nil {
		return event{}, fmt.Errorf("read event %s/%s: its version %q is not a number",
			e.Namespace, e.Name, e.ResourceVersion)
	}

	format := appendLogfmt
	if asJSON {
		format = appendJSON
	}
	// The author of an event can name an object of any namespace, but needs a permission for that of the event.
	namespace := e.Namespace
	if e.InvolvedObject.Namespace == "" {
		namespace = ""
	}

	return event{
		version:   version,
		time:      timeOf(e).UTC(),
		namespace: namespace,
		line:      format(nil, e),
	}, nil
}

// timeOf returns when an event last occurred. Newer reporters, such as the scheduler, record
// repetitions only in the series.
func timeOf(e *corev1.Event) time.Time {
	last := e.LastTimestamp.Time
	if e.Series != nil && e.Series.LastObservedTime.After(last) {
		last = e.Series.LastObservedTime.Time
	}

	for _, t := range []time.Time{e.EventTime.Time, e.FirstTimestamp.Time, e.CreationTimestamp.Time} {
		if last.IsZero() {
			last = t
		}
	}
	return last
}

// A field is a key-value pair of a line.
type field struct {
	name, value string
	always      bool // written even if empty
}

// eventFields returns all fields except count and msg, in the order of the logfmt line.
func eventFields(e *corev1.Event) []field {
	o := e.InvolvedObject
	return []field{
		{"name", o.Name, true},
		{"kind", o.Kind, false},
		{"action", e.Action, false},
		{"objectAPIversion", o.APIVersion, false},
		{"objectRV", o.ResourceVersion, false},
		{"eventRV", e.ResourceVersion, false},
		{"reportinginstance", e.ReportingInstance, false},
		{"reportingcontroller", e.ReportingController, false},
		{"sourcecomponent", e.Source.Component, false},
		{"sourcehost", e.Source.Host, false},
		{"reason", e.Reason, false},
		{"type", e.Type, false},
	}
}

// appendLogfmt appends an event as Alloy writes it: only the message is quoted, and there is
// a space at the end.
func appendLogfmt(b []byte, e *corev1.Event) []byte {
	for _, f := range eventFields(e) {
		if f.value != "" || f.always {
			b = append(b, f.name...)
			b = append(b, '=')
			b = append(b, f.value...)
			b = append(b, ' ')
		}
	}

	if e.Count != 0 {
		b = append(b, "count="...)
		b = strconv.AppendInt(b, int64(e.Count), 10)
		b = append(b, ' ')
	}

	b = append(b, "msg="...)
	b = strconv.AppendQuote(b, e.Message)
	return append(b, ' ')
}

// appendJSON appends an event as an object with sorted names.
func appendJSON(b []byte, e *corev1.Event) []byte {
	all := map[string]any{"msg": e.Message}
	for _, f := range eventFields(e) {
		if f.value != "" || f.always {
			all[f.name] = f.value
		}
	}
	if e.Count != 0 {
		all["count"] = e.Count
	}

	text, _ := json.Marshal(all) // it has only strings and a number
	return append(b, text...)
}
