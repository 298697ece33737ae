package micro

import (
	"bytes"
	"encoding/json/jsontext"
	"testing"

	"github.com/divvy-collector/divvy/logs/process/extract"
)

// jsonLine is a log line as Go's and Java's loggers write it.
var jsonLine = []byte(`{"time":"2026-03-01T12:00:00.153074Z","level":"info","logger":"shop.checkout","msg":"payment accepted for \"order 4711\"",` +
	`"trace_id":"4bf92f3577b34da6a3ce929d0e0e4736","http":{"method":"POST","path":"/api/v2/orders","status":201},"took_ms":12.75}`)

// A finder returns the level of a line, after it has checked the syntax of the whole line.
type finder func(line []byte) []byte

func newOwnFinder() finder {
	var paths extract.Paths
	level := paths.Add("level")
	values := make([]extract.Value, paths.Len())

	return func(line []byte) []byte {
		paths.Find(line, values)
		return values[level].Text
	}
}

// newJSONTextFinder accepts invalid UTF-8 and repeated names, as divvy must.
func newJSONTextFinder() finder {
	options := []jsontext.Options{jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true)}
	var decoder jsontext.Decoder
	var input bytes.Buffer // the decoder reads this type without a copy

	return func(line []byte) (level []byte) {
		input = *bytes.NewBuffer(line)
		decoder.Reset(&input, options...)
		_, _ = decoder.ReadToken() // an error recurs below

		for decoder.PeekKind() == '"' {
			name, _ := decoder.ReadValue()
			isLevel := string(name) == `"level"`
			value, err := decoder.ReadValue()
			if err != nil {
				return nil
			}
			if isLevel {
				level = value[1 : len(value)-1]
			}
		}
		return level
	}
}

// A textFunc appends a form of text to dst.
type textFunc func(dst, text []byte) []byte

// A textOperation has divvy's implementation and that of jsontext.
type textOperation struct {
	name         string
	input        []byte
	own, library textFunc
}

func listTextOperations() []textOperation {
	return []textOperation{
		{"quote", jsonLine, extract.Quote, func(dst, text []byte) []byte {
			dst, _ = jsontext.AppendQuote(dst, text)
			return dst
		}},
		{"unquote", extract.Quote(nil, jsonLine), func(dst, text []byte) []byte {
			return extract.Unescape(dst, text[1:len(text)-1])
		}, func(dst, text []byte) []byte {
			dst, _ = jsontext.AppendUnquote(dst, text)
			return dst
		}},
		{"compact", bytes.ReplaceAll(jsonLine, []byte(`,"`), []byte(`, "`)), extract.Compact, func(dst, text []byte) []byte {
			dst, _ = jsontext.AppendFormat(dst, text, jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true), jsontext.PreserveRawStrings(true))
			return dst
		}},
	}
}

func BenchmarkJSON(b *testing.B) {
	run := func(name string, do func()) {
		b.Run(name, func(b *testing.B) { measureCPU(b, "line", 1, do) })
	}

	own, library := newOwnFinder(), newJSONTextFinder()
	run("find/own", func() { own(jsonLine) })
	run("find/jsontext", func() { library(jsonLine) })

	var out []byte
	for _, o := range listTextOperations() {
		run(o.name+"/own", func() { out = o.own(out[:0], o.input) })
		run(o.name+"/jsontext", func() { out = o.library(out[:0], o.input) })
	}
}

func TestJSONImplementationsAgree(t *testing.T) {
	for _, find := range []finder{newOwnFinder(), newJSONTextFinder()} {
		if got := find(jsonLine); string(got) != "info" {
			t.Errorf("the level is %q", got)
		}
	}
	for _, o := range listTextOperations() {
		if own, library := o.own(nil, o.input), o.library(nil, o.input); !bytes.Equal(own, library) {
			t.Errorf("%s gives %s, and with jsontext %s", o.name, own, library)
		}
	}
}
