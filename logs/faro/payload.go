package faro

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/zeebo/xxh3"
)

// A payload is the body of a request.
type payload struct {
	Logs         itemList[logItem]
	Exceptions   itemList[exception]
	Measurements itemList[measurement]
	Events       itemList[event]
	Traces       json.RawMessage // OTLP
	Meta         meta
}

// An itemList is a list from which items with a field of the wrong type are left out.
type itemList[I item] struct {
	valid   []I
	invalid int
}

// UnmarshalJSON implements json.Unmarshaler.
func (l *itemList[I]) UnmarshalJSON(value []byte) error {
	*l = itemList[I]{}
	if json.Unmarshal(value, &l.valid) == nil {
		return nil
	}

	var elements []json.RawMessage
	if json.Unmarshal(value, &elements) != nil {
		elements = []json.RawMessage{value} // one item instead of a list
	}

	l.valid = nil
	for _, element := range elements {
		var i I
		if json.Unmarshal(element, &i) == nil {
			l.valid = append(l.valid, i)
		}
	}
	l.invalid = len(elements) - len(l.valid)
	return nil
}

// A lenientString accepts any JSON value, because applications put numbers and objects where strings belong.
type lenientString string

// UnmarshalJSON implements json.Unmarshaler.
func (s *lenientString) UnmarshalJSON(value []byte) error {
	if value[0] == '"' || value[0] == 'n' {
		return json.Unmarshal(value, (*string)(s))
	}
	*s = lenientString(value)
	return nil
}

// commonFields holds the fields of all items.
type commonFields struct {
	Timestamp lenientString
	Context   map[string]lenientString
	Trace     struct {
		TraceID lenientString `json:"trace_id"`
		SpanID  lenientString `json:"span_id"`
	}
}

type logItem struct {
	commonFields
	Message, Level lenientString
}

type exception struct {
	commonFields
	Type, Value lenientString
	Stacktrace  struct{ Frames []Frame }
}

type measurement struct {
	commonFields
	Type   lenientString
	Values map[string]*float64 // the SDK sends NaN as null
}

type event struct {
	commonFields
	Name, Domain lenientString
	Attributes   map[string]lenientString
}

// meta describes the sender of all items of a payload.
type meta struct {
	SDK struct {
		Name, Version lenientString
		Integrations  []struct{ Name, Version lenientString }
	}
	App                 struct{ Name, Namespace, Release, Version, Environment lenientString }
	User, Session, Page struct {
		ID, Email, Username, URL lenientString
		Attributes               map[string]lenientString
	}
	Browser struct{ Name, Version, OS, Mobile, UserAgent, Language, ViewportWidth, ViewportHeight lenientString }
	View    struct{ Name lenientString }
}

// UnmarshalJSON implements json.Unmarshaler. It leaves out the fields of the wrong type.
func (m *meta) UnmarshalJSON(value []byte) error {
	type fields meta
	_ = json.Unmarshal(value, (*fields)(m)) // it continues after such a field
	return nil
}

// Dashboards for Alloy depend on the names, the order and the formats of the fields below.

func (c commonFields) startLine(kind lenientString) (l logLine) {
	if t, err := time.Parse(time.RFC3339Nano, string(c.Timestamp)); err == nil {
		c.Timestamp = lenientString(t.String())
	}
	l.addPairs("", "timestamp", c.Timestamp, "kind", kind)
	return l
}

func (c commonFields) addTrace(l *logLine) {
	l.addPairs("", "traceID", c.Trace.TraceID, "spanID", c.Trace.SpanID)
}

func (i logItem) buildLine() logLine {
	l := i.startLine("log")
	l.addPairs("", "message", i.Message, "level", i.Level)
	l.addMap("context_", i.Context)
	i.addTrace(&l)
	return l
}

func (e exception) buildLine() logLine {
	stack := fmt.Appendf(nil, "%s: %s", e.Type, e.Value)
	for _, f := range e.Stacktrace.Frames {
		if f.Module != "" {
			f.Filename = f.Module + "|" + f.Filename
		}
		stack = fmt.Appendf(stack, "\n  at %s (%s:%d:%d)", f.Function, f.Filename, f.Line, f.Column)
	}

	l := e.startLine("exception")
	hash := lenientString(fmt.Sprint(xxh3.HashString(string(e.Value))))
	l.addPairs("", "type", e.Type, "value", e.Value, "stacktrace", lenientString(stack), "hash", hash)
	l.addMap("context_", e.Context)
	e.addTrace(&l)
	return l
}

func (m measurement) buildLine() logLine {
	maps.DeleteFunc(m.Values, func(_ string, v *float64) bool { return v == nil })
	names := slices.Sorted(maps.Keys(m.Values))

	l := m.startLine("measurement")
	l.addPairs("", "type", m.Type)
	for _, name := range names {
		if name != "timestamp" && name != "kind" && name != "type" {
			l = append(l, field{name, fmt.Sprintf("%f", *m.Values[name])})
		}
	}

	m.addTrace(&l)
	l.addMap("context_", m.Context)
	for _, name := range names {
		l = append(l, field{"value_" + name, *m.Values[name]})
	}
	return l
}

func (e event) buildLine() logLine {
	l := e.startLine("event")
	l.addPairs("event_", "name", e.Name, "domain", e.Domain)
	l.addMap("event_data_", e.Attributes)
	e.addTrace(&l)
	return l
}

func (m *meta) buildLine() (l logLine) {
	var integrations []string
	for _, i := range m.SDK.Integrations {
		integrations = append(integrations, string(i.Name+":"+i.Version))
	}

	a := m.App
	b := m.Browser
	l.addPairs("sdk_", "name", m.SDK.Name, "version", m.SDK.Version,
		"integrations", lenientString(strings.Join(integrations, ",")))
	l.addPairs("app_", "name", a.Name, "namespace", a.Namespace, "release", a.Release,
		"version", a.Version, "environment", a.Environment)
	l.addPairs("user_", "email", m.User.Email, "id", m.User.ID, "username", m.User.Username)
	l.addMap("user_attr_", m.User.Attributes)
	l.addPairs("session_", "id", m.Session.ID)
	l.addMap("session_attr_", m.Session.Attributes)
	l.addPairs("page_", "id", m.Page.ID, "url", m.Page.URL)
	l.addMap("page_attr_", m.Page.Attributes)
	l.addPairs("browser_", "name", b.Name, "version", b.Version, "os", b.OS, "mobile", cmp.Or(b.Mobile, "false"),
		"userAgent", b.UserAgent, "language", b.Language,
		"viewportWidth", b.ViewportWidth, "viewportHeight", b.ViewportHeight)
	l.addPairs("view_", "name", m.View.Name)
	return l
}

// An item becomes one line.
type item interface{ buildLine() logLine }

func (p *payload) listItems() []item {
	list := appendItems(nil, p.Logs.valid)
	list = appendItems(list, p.Exceptions.valid)
	list = appendItems(list, p.Measurements.valid)
	return appendItems(list, p.Events.valid)
}

func (p *payload) countInvalid() int {
	return p.Logs.invalid + p.Exceptions.invalid + p.Measurements.invalid + p.Events.invalid
}

func appendItems[I item](list []item, more []I) []item {
	for _, i := range more {
		list = append(list, i)
	}
	return list
}
