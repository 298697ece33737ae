package receive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sort"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/golang/snappy"
	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/logsource"
)

// parseBody returns the lines that the parser f finds in body.
func parseBody(f func(*request, []byte) error, body []byte) ([]string, error) {
	next := &recorder{}
	r := New(Config{Next: next, MaxBytes: 1 << 20, IncomingTime: true})
	in := &request{receiver: r, config: r.config.Load(), ctx: context.Background(), table: &logsource.StreamTable{}, list: new([]logs.Entry)}
	err := errors.Join(f(in, body), in.flush())
	for i, at := range next.times {
		next.got[i] = fmt.Sprint(at) + " " + next.got[i]
	}
	return next.got, err
}

// A member is an object member or an array element.
type member struct {
	key   string
	value any // []member for objects, array, string, float64, bool or nil
}

type array []member

// decodeOrdered decodes a value, preserving the order of members and duplicate keys.
func decodeOrdered(d *json.Decoder) (any, error) {
	t, err := d.Token()
	if err != nil {
		return nil, err
	}
	open, ok := t.(json.Delim)
	if !ok {
		return t, nil
	}
	var list []member
	for d.More() {
		var m member
		if open == '{' {
			key, err := d.Token()
			if err != nil {
				return nil, err
			}
			m.key = key.(string)
		}
		if m.value, err = decodeOrdered(d); err != nil {
			return nil, err
		}
		list = append(list, m)
	}
	if _, err = d.Token(); open == '[' {
		return array(list), err
	}
	return list, err
}

// referenceJSON implements parseJSON with encoding/json. It returns false unless body has the usual
// form.
func referenceJSON(body []byte) (out []string, usual bool) {
	all := json.NewDecoder(bytes.NewReader(body))
	for {
		var one json.RawMessage
		if err := all.Decode(&one); errors.Is(err, io.EOF) {
			return out, true
		} else if err != nil {
			return nil, false
		}
		top, err := decodeOrdered(json.NewDecoder(bytes.NewReader(one)))
		object, ok := top.([]member)
		if err != nil || !ok {
			return nil, false
		}
		for _, m := range object {
			list, ok := m.value.(array)
			if m.key != "streams" {
				continue
			}
			if !ok {
				return nil, false
			}
			for _, s := range list {
				lines, ok := referenceStream(s.value)
				if !ok {
					return nil, false
				}
				out = append(out, lines...)
			}
		}
	}
}

func referenceStream(v any) (out []string, usual bool) {
	object, ok := v.([]member)
	if !ok || len(object) != 2 || object[0].key != "stream" || object[1].key != "values" {
		return nil, false
	}
	lset, ok := referenceLabels(object[0].value)
	values, ok2 := object[1].value.(array)
	if !ok || !ok2 || lset.IsEmpty() || checkNames(lset) != nil {
		return nil, false
	}
	for _, v := range values {
		e, ok := v.value.(array)
		if !ok || len(e) < 2 || len(e) > 3 {
			return nil, false
		}
		at, ok := e[0].value.(string)
		ns, err := strconv.ParseInt(at, 10, 64)
		line, ok2 := e[1].value.(string)
		if !ok || !ok2 || err != nil {
			return nil, false
		}
		text := fmt.Sprintf("%d %s %s", ns, lset, strings.TrimSuffix(line, "\n"))
		if len(e) == 3 {
			meta, ok := referenceLabels(e[2].value)
			if !ok {
				return nil, false
			}
			if !meta.IsEmpty() {
				text += " " + meta.String()
			}
		}
		out = append(out, text)
	}
	return out, true
}

func referenceLabels(v any) (labels.Labels, bool) {
	object, ok := v.([]member)
	if !ok && v != nil {
		return labels.EmptyLabels(), false
	}
	set := map[string]string{}
	for _, m := range object {
		value, ok := m.value.(string)
		if _, twice := set[m.key]; !ok || twice || m.key == "" || value == "" || strings.HasPrefix(m.key, "__") {
			return labels.EmptyLabels(), false
		}
		set[m.key] = value
	}
	return labels.FromMap(set), true
}

// parseJSON agrees with encoding/json.
func FuzzJSON(f *testing.F) {
	for _, s := range []string{
		`{"streams":[{"stream":{"a":"b"},"values":[["1","x"],["2","\u00e9\ud83d\ude00\ud83dx\n\\\"",{"k":"v","a":"b"}]]}]}`,
		` {"x":[{"]":"\\"}],"str\u0065ams":[{"stream":{"a":"b","c":"\/"},"values":[["1",""]]}]} {"streams":[]}`,
		`{"streams":[{"values":[["1","x"]],"stream":{"a":"b"}}]}`, `{"streams":[{"stream":{"a":1,"b":null},"values":[[1,{"x":2}]]}]}`,
		`{"streams":null}`, `{"streams":[{}]}`, `{`, `"`, `{"a":"\`, "{\"\x00\"", `{"streams":[{"stream":{"a":"b"},"values":[["1","\\`,
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		want, usual := referenceJSON(bytes.Clone(body))
		got, err := parseBody(parseJSON, bytes.Clone(body))
		if !usual || !utf8.Valid(body) || !bytes.Contains(body, []byte("streams")) {
			return // it must not panic
		}
		if err != nil {
			if strings.Contains(err.Error(), "without") {
				return
			}
			t.Fatalf("%q: %v; want %q", body, err, want)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%q: %s", body, diff)
		}
	})
}

// pushMessage describes the protobuf message for its library.
func pushMessage(t testing.TB) protoreflect.MessageDescriptor {
	field := func(name string, number int32, kind descriptorpb.FieldDescriptorProto_Type, message string, many bool) *descriptorpb.FieldDescriptorProto {
		f := &descriptorpb.FieldDescriptorProto{Name: &name, Number: &number, Type: &kind, Label: descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL.Enum()}
		if many {
			f.Label = descriptorpb.FieldDescriptorProto_LABEL_REPEATED.Enum()
		}
		if message != "" {
			f.TypeName = new(".p." + message)
		}
		return f
	}
	const text, number, message = descriptorpb.FieldDescriptorProto_TYPE_BYTES, descriptorpb.FieldDescriptorProto_TYPE_INT64, descriptorpb.FieldDescriptorProto_TYPE_MESSAGE
	file, err := protodesc.NewFile(&descriptorpb.FileDescriptorProto{
		Name: new("p.proto"), Package: new("p"), Syntax: new("proto3"),
		MessageType: []*descriptorpb.DescriptorProto{
			{Name: new("Push"), Field: []*descriptorpb.FieldDescriptorProto{field("streams", 1, message, "Stream", true)}},
			{Name: new("Stream"), Field: []*descriptorpb.FieldDescriptorProto{field("labels", 1, text, "", false), field("entries", 2, message, "Entry", true)}},
			{Name: new("Entry"), Field: []*descriptorpb.FieldDescriptorProto{field("at", 1, message, "At", false), field("line", 2, text, "", false), field("meta", 3, message, "Pair", true)}},
			{Name: new("At"), Field: []*descriptorpb.FieldDescriptorProto{field("sec", 1, number, "", false), field("nano", 2, descriptorpb.FieldDescriptorProto_TYPE_INT32, "", false)}},
			{Name: new("Pair"), Field: []*descriptorpb.FieldDescriptorProto{field("name", 1, text, "", false), field("value", 2, text, "", false)}},
		},
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return file.Messages().ByName("Push")
}

// referenceProto implements parseProto with the protobuf library. It returns false if body is
// invalid or not in the form that senders use.
func referenceProto(kind protoreflect.MessageDescriptor, body []byte) (out []string, usual bool) {
	push := dynamicpb.NewMessage(kind)
	if err := proto.Unmarshal(body, push); err != nil {
		return nil, false
	}
	get := func(m protoreflect.Message, name protoreflect.Name) protoreflect.Value {
		return m.Get(m.Descriptor().Fields().ByName(name))
	}
	streams := get(push, "streams").List()
	for i := range streams.Len() {
		s := streams.Get(i).Message()
		lset, err := parseLabels(get(s, "labels").Bytes())
		if err != nil || lset.IsEmpty() || checkNames(lset) != nil || strings.Contains(lset.String(), "__") {
			return nil, false
		}
		entries := get(s, "entries").List()
		for j := range entries.Len() {
			e := entries.Get(j).Message()
			at := get(e, "at").Message()
			sec := get(at, "sec").Int()
			if sec <= 0 || sec > 1e9 {
				return nil, false
			}
			ns := time.Unix(sec, get(at, "nano").Int()).UnixNano()
			text := fmt.Sprintf("%d %s %s", ns, lset, strings.TrimSuffix(string(get(e, "line").Bytes()), "\n"))
			var pairs []string
			list := get(e, "meta").List()
			for k := range list.Len() {
				name, value := string(get(list.Get(k).Message(), "name").Bytes()), string(get(list.Get(k).Message(), "value").Bytes())
				if name == "" || value == "" || !utf8.ValidString(name+value) {
					return nil, false
				}
				pairs = append(pairs, labels.FromStrings(name, value).String())
			}
			if len(pairs) > 1 {
				return nil, false // the order of equal names is unspecified
			}
			sort.Strings(pairs)
			out = append(out, strings.TrimRight(text+" "+strings.Join(pairs, ""), " "))
		}
	}
	return out, true
}

// parseProto agrees with the protobuf library.
func FuzzProto(f *testing.F) {
	kind := pushMessage(f)
	f.Add(testVector(f))
	f.Add(append(testVector(f), testVector(f)...))
	f.Add([]byte("\x0a\x0b\x12\x02\x12\x00\x0a\x05{a=1}\x10\x01"))
	f.Add([]byte("\x0a\x13\x0a\x07{a=\"b\"}\x12\x08\x0a\x02\x08\x30\x0a\x02\x10\x07")) // a time in two parts
	f.Fuzz(func(t *testing.T, body []byte) {
		want, usual := referenceProto(kind, body)
		got, err := parseBody(parseProto, bytes.Clone(body))
		if !usual {
			return
		}
		if err != nil {
			t.Fatalf("%x: %v", body, err)
		}
		for i := range got {
			got[i] = strings.TrimRight(got[i], " ")
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%x: %s", body, diff)
		}
	})
}

// parseLabels agrees with Prometheus on all labels that Prometheus accepts.
func FuzzLabels(f *testing.F) {
	for _, s := range []string{`{a="b"}`, `{ a = "b\n\"\x41" , "c.d"='\'', e=` + "`\\n`" + `,}`, `{}`, `{,}`, `{a="b"`, `{a="b"}}`, `{a!="b"}`, `{a="\u00e9\377"}`, `{a="b",a="c"}`, `{a=""}`, "{a=\"\n\"}"} {
		f.Add(s)
	}
	p := parser.NewParser(parser.Options{})
	f.Fuzz(func(t *testing.T, s string) {
		got, err := parseLabels([]byte(s))
		if !strings.HasPrefix(s, "{") || strings.ContainsAny(s, "#\v\f\x00") || !utf8.ValidString(s) {
			return
		}
		want, wantErr := p.ParseMetric(s)
		if wantErr != nil || want.Has("__name__") || !want.IsValid(model.UTF8Validation) {
			return
		}
		if _, twice := want.HasDuplicateLabelNames(); twice {
			return
		}
		want = want.WithoutEmpty()
		if err != nil || !labels.Equal(got, want) {
			t.Errorf("%q: got %s, %v; want %s", s, got, err, want)
		}
	})
}

// benchLine is 200 bytes of an access log.
var benchLine = `203.0.113.7 - - [22/Dec/2026:02:00:00 +0000] "GET /api/v1/items?page=3 HTTP/1.1" 200 5123 "https://shop.example/a" "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/1` + "20\n"

func benchmark(b *testing.B, h func(string, string) (string, []byte), n int) {
	kind, body := h("application/x-protobuf", "application/json")
	r := New(Config{MaxBytes: 100 << 20, IncomingTime: true})
	head := header("Content-Type", kind)
	b.ReportAllocs()
	for b.Loop() {
		if code, text := post(b, r, PathPush, head, body); code != 204 {
			b.Fatal(text)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*n), "ns/line")
}

// A thousand lines of 200 bytes in a request.
func BenchmarkPush(b *testing.B) {
	const n = 1000
	b.Run("protobuf", func(b *testing.B) {
		entry := append([]byte{0x0a, 0x04, 0x08, 0x01, 0x10, 0x02, 0x12, byte(len(benchLine)) | 0x80, byte(len(benchLine) >> 7)}, benchLine...)
		var stream []byte
		stream = append(stream, 0x0a, 7)
		stream = append(stream, `{a="b"}`...)
		for range n {
			stream = append(append(stream, 0x12, byte(len(entry))|0x80, byte(len(entry)>>7)), entry...)
		}
		msg := append([]byte{0x0a}, byte(len(stream))|0x80, byte(len(stream)>>7)|0x80, byte(len(stream)>>14))
		benchmark(b, func(proto, _ string) (string, []byte) { return proto, snappy.Encode(nil, append(msg, stream...)) }, n)
	})
	b.Run("JSON", func(b *testing.B) {
		line, _ := json.Marshal(benchLine)
		values := strings.Repeat(`,["1700000000000000000",`+string(line)+`]`, n)[1:]
		benchmark(b, func(_, json string) (string, []byte) {
			return json, []byte(`{"streams":[{"stream":{"a":"b"},"values":[` + values + `]}]}`)
		}, n)
	})
}
