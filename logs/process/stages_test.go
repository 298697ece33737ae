package process

import (
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/logs"
)

func TestLabelStages(t *testing.T) {
	newChecker(t, StaticLabels{Values: map[string]string{"env": "dev", "none": "", "a": "c"}})(`{a="c", env="dev"} x`, "x")
	f := newChecker(t, extractJSON("level", "n", "flag", "none", "o"), Labels{SourceType: sourceExtracted, Values: map[string]string{"l": "level", "n": "", "flag": "", "none": "", "o": ""}})
	f(`{flag="true", l="info", n="1.1"} {"level":"info","n":1.10,"flag":true,"none":null}`, `{"level":"info","n":1.10,"flag":true,"none":null}`)
	f(`{"level":""}`, `{"level":""}`)
	f(`{o="{\"x\":[1,2]}"} {"o": {"x": [1, 2]}}`, `{"o": {"x": [1, 2]}}`)
	f(`no`, `no`)
	f("{l=\"\ufffd\"} {\"level\":\"\xff\"}", "{\"level\":\"\xff\"}")
	newChecker(t, StaticLabels{Values: map[string]string{"x": "1", "y": "2"}}, LabelDrop{Values: []string{"x", "a"}})(`-a {y="2"} l`, "l")
	newChecker(t, StaticLabels{Values: map[string]string{"x": "1", logs.LabelTenant: "t"}}, LabelKeep{Values: []string{"x"}})(`-a {__tenant_id__="t", x="1"} l`, "l")
	f = newChecker(t, extractJSON("id"), Tenant{Source: "id"})
	f(`{__tenant_id__="7"} {"id":7}`, `{"id":7}`)
	f(`{"id":""}`, `{"id":""}`)
	newChecker(t, Tenant{Value: "t"}, Tenant{Label: "missing"})(`{__tenant_id__="t"} x`, "x")
	newChecker(t, Tenant{Label: "a"})(`{__tenant_id__="b"} x`, "x")
	newChecker(t, StructuredMetadata{Values: map[string]string{"m": "a"}}, Labels{SourceType: sourceMetadata, Values: map[string]string{"back": "m"}})(`-a {back="b"} x meta {m="b"}`, "x")
}

// Lines with the same labels share a stream, whichever way they took.
func TestLabelSetsAreShared(t *testing.T) {
	p, r := newPipeline(t, extractJSON("x"), asLabels("x"), StaticLabels{Values: map[string]string{"c": "d"}})
	in := streamOf("a", "b")
	for range 2 {
		if err := p.Append(t.Context(), newEntries(in, `{"x":1}`, `{"x":2}`, `{"x":1}`, `no`)); err != nil {
			t.Fatal(err)
		}
	}
	streams := map[*logs.Stream]int{}
	for _, e := range r.got {
		streams[e.Stream]++
	}
	if len(streams) != 3 {
		t.Errorf("%d streams; want 3", len(streams))
	}
	p, r = newPipeline(t, StaticLabels{Values: map[string]string{"a": "b"}})
	if err := p.Append(t.Context(), newEntries(in, "x")); err != nil || r.got[0].Stream != in {
		t.Errorf("%v; unchanged labels must keep their stream", err)
	}
}

// A name with dots and no expression is a path, as in Alloy, or else a literal key.
func TestJSONNameWithDotsFindsLiteralKey(t *testing.T) {
	f := newChecker(t, JSON{Expressions: map[string]string{"log.level": ""}}, Output{Source: "log.level"})
	f("warn", `{"log.level":"warn"}`)
	f("warn", `{"log":"text","log.level":"warn"}`)
	f("info", `{"log":{"level":"info"}}`)
	f("info", `{"log.level":"warn","log":{"level":"info"}}`)
	explicit := newChecker(t, JSON{Expressions: map[string]string{"log.level": "log.level"}}, Output{Source: "log.level"})
	explicit(`{"log.level":"warn"}`, `{"log.level":"warn"}`)
}

func TestFieldsOfJSON(t *testing.T) {
	object := `{"user-id":5,"user":7,"id":1,"t":["p","q"],"o":[{"n":"1","v":"x"}]}`
	f := func(expr, want string) {
		t.Helper()
		got := runStages(t, []Stage{JSON{Expressions: map[string]string{"out": expr}}, Output{Source: "out"}}, object)
		if want == "" {
			want = object
		}
		if line := formatEntries(got); line != want {
			t.Errorf("%s gives %s; want %s", expr, line, want)
		}
	}
	f(`user-id`, "6")
	f(`"user-id"`, "5")
	f(`t[-1]`, "q")
	f(`length(t)`, "2")
	f(`join(',', t)`, "p,q")
	f(`upper(t[0])`, "P")
	f(`o[?n=='1'].v | [0]`, "x")
	f(`miss || t[0]`, "p")
	f(`t`, `["p","q"]`)
	f(`o[0]`, `{"n":"1","v":"x"}`)
	f(`miss`, "")
	f(`upper(miss)`, "")

	g := newChecker(t, JSON{Expressions: map[string]string{"user-id": ""}}, Output{Source: "user-id"})
	g("5", object)
	// A missing field is null and overwrites the previous value.
	g = newChecker(t, extractJSON("x"), JSON{Expressions: map[string]string{"x": "y"}}, asLabels("x"))
	g(`{"x":1}`, `{"x":1}`)
	g(`{x="2"} {"x":1,"y":2}`, `{"x":1,"y":2}`)
	g(`no`, `no`)
	g(`null`, `null`)
	g(`{"x":1} more`, `{"x":1} more`)
	newChecker(t, extractJSON("x"), JSON{Source: "x", Expressions: map[string]string{"y": "z.y"}}, asLabels("y"))(`{y="1"} {"x":"{\"z\":{\"y\":1}}"}`, `{"x":"{\"z\":{\"y\":1}}"}`)
	newChecker(t, JSON{Expressions: map[string]string{"x": ""}, DropMalformed: true})(`{}`, `{}`, "no")
	newChecker(t, JSON{Regex: "^x"}, asLabels("x1", "x2", "y"))(`{x1="1", x2="2"} {"x1":1,"x2":2,"y":3}`, `{"x1":1,"x2":2,"y":3}`)
	// Deferred parsing uses the line as it was at the JSON stage.
	newChecker(t, extractJSON("x", "y"), Output{Source: "y"}, asLabels("x"))(`{x="1"} new`, `{"x":1,"y":"new"}`)
}

func TestExtractingStages(t *testing.T) {
	f := newChecker(t, Regex{Expression: `(?P<x>\d+)(?P<y>[a-z]+)?`}, asLabels("x", "y"))
	f(`{x="1", y="b"} 1b 2c`, "1b 2c")
	f(`{x="1"} 1`, "1")
	f(`none`, "none")
	newChecker(t, StaticLabels{Values: map[string]string{"y": "old"}}, Regex{Expression: `(?P<x>\d+)(?P<y>[a-z]+)?`, Labels: true})(`{x="1"} 1 · {x="2", y="b"} 2b · {y="old"} no`, "1", "2b", "no")
	newChecker(t, extractJSON("s"), Regex{Source: "s", Expression: `(?P<x>\d)`, Labels: true})(`{x="3"} {"s":"a3"} · {}`, `{"s":"a3"}`, `{}`)
	f = newChecker(t, Pattern{Pattern: "<x> - <y>;", Labels: true})
	f(`{x="1", y="2"} 1 - 2;3`, "1 - 2;3")
	f(`{x="1", y="2"} 1 - 2`, "1 - 2")
	f(`{x="1"} 1`, "1")
	f = newChecker(t, Logfmt{Mapping: map[string]string{"level": "", "m": "msg", "flag": "", "dup": ""}}, asLabels("level", "m", "flag", "dup"))
	f(`{dup="2", level="info", m="a \"b\" c"} level=info msg="a \"b\" c" flag dup=1 dup=2`, `level=info msg="a \"b\" c" flag dup=1 dup=2`)
	f(`{level="info"} level=info msg="open`, `level=info msg="open`)
	newChecker(t, Logfmt{Regex: "^x"}, asLabels("x1", "y"))(`{x1="1"} x1=1 y=2`, "x1=1 y=2")
}

func TestRewritingStages(t *testing.T) {
	f := newChecker(t, extractJSON("m"), Output{Source: "m"})
	f(`{"x":1} · {"m":null} ·  · 1000`, `{"x":1}`, `{"m":null}`, `{"m":""}`, `{"m":1e3}`)
	newChecker(t, Template{Source: "new", Template: "{{ .a }}-{{ .Value }}-{{ .Entry }}"}, Output{Source: "new"})("b-<no value>-x", "x")
	f = newChecker(t, extractJSON("x"), Template{Source: "x", Template: `{{ if eq .Value "1" }}one{{ end }}`}, asLabels("x"))
	f(`{x="one"} {"x":1} · {"x":2} · {"x":null}`, `{"x":1}`, `{"x":2}`, `{"x":null}`)
	newChecker(t, extractJSON("x", "y"), Template{Source: "z", Template: `{{ range $k, $v := . }}{{ $k }}={{ $v }} {{ end }}`}, Output{Source: "z"})(`Entry={"x":1,"y":"b"} a=b x=1 y=b `, `{"x":1,"y":"b"}`)

	newChecker(t, Replace{Expression: "secret", Replace: "***"})("secret", "secret")
	newChecker(t, Replace{Expression: `pw=(\S+)`, Replace: "***"})("pw=*** pw=***", "pw=a pw=b")
	newChecker(t, Replace{Expression: `(b+)`, Replace: "{{ .Value | ToUpper }}"})("aBBa · no", "abba", "no")
	newChecker(t, Replace{Expression: `(x(\d)y)`, Replace: "-"})("a-b", "ax1yb")
	newChecker(t, Replace{Expression: `(?P<ip>\d+) (?P<user>\w+)`, Replace: "<{{ .Value }}>"}, asLabels("user"))(`{user="<me>"} <1> <me>`, "1 me")
	newChecker(t, extractJSON("m"), Replace{Source: "m", Expression: `(\d)`}, Output{Source: "m"})("ab", `{"m":"a1b"}`)

	newChecker(t, extractJSON("n", "none"), Pack{Labels: []string{"n", "a", "none", "missing"}})(`-a {"a":"b","n":"1.5","_entry":"{\"n\":1.5,\"none\":null,\"h\":\"\u003c\"}"}`, `{"n":1.5,"none":null,"h":"<"}`)
	newChecker(t, Decolorize{})("http: GET · title · a", "\x1b[0;32mhttp\x1b[0m: GET", "\x1b]0;x\atitle", "\x1b(Ba\x1b")

	luhn := Luhn{MinLength: 13, Replacement: "**REDACTED**"}
	f = newChecker(t, luhn)
	f("card **REDACTED** x · 4539578763621487 · **REDACTED**", "card 4539578763621486 x", "4539578763621487", "0000000000000000")
	f("12 45395787636214860000000000", "12 45395787636214860000000000")
	luhn.Delimiters = " -"
	newChecker(t, luhn)("card **REDACTED** x · 12 **REDACTED** 5 x", "card 4539 5787-6362 1486 x", "12 4539 5787 6362 1486 5 x")
	luhn.SkipRegex = "id=[0-9]+"
	newChecker(t, luhn)("id=4539578763621486 **REDACTED**", "id=4539578763621486 4539578763621486")
	luhn.Source = "m"
	newChecker(t, extractJSON("m"), luhn)(`n **REDACTED**`, `{"m":"n 4539578763621486","k":1}`)

	cut := func(sourceType, suffix string) Truncate {
		return Truncate{Rules: []TruncateRule{{Limit: 5, Suffix: suffix, SourceType: sourceType}}}
	}
	newChecker(t, cut("line", "..."))("12 · 12... · 12...", "12", "123", "123456")
	newChecker(t, cut("line", ""), asLabels("truncated"))(`{truncated="line"} ää · ää · 12345`, "ääää", "ää", "12345")
	newChecker(t, extractJSON("x"), asLabels("x"), cut("label", ""), cut("extracted", ""), asLabels("truncated", "x"))(`{truncated="extracted", x="12345"} {"x":"123456"}`, `{"x":"123456"}`)
	newChecker(t, extractJSON("x"), StructuredMetadata{Values: map[string]string{"x": ""}}, cut(sourceMetadata, "~"))(`{"x":"123456"} meta {x="1234~"}`, `{"x":"123456"}`)
	newChecker(t, SplitJSON{})(`{"a":1} · 2 · null · "s" · {}`, `[{"a":1}, 2 ,null,"s"]`, `[]`, `{}`)
	newChecker(t, extractJSON("l"), SplitJSON{Source: "l"}, extractJSON("l"), asLabels("l"))(`{l="x"} {"l":"x"}`, `{"l":[{"l":"x"}]}`)
}

func TestMetadata(t *testing.T) {
	f := newChecker(t, extractJSON("t"), StructuredMetadata{Values: map[string]string{"t": "", "a": "", "q": "a"}})
	f(`-a {"t":1} meta {a="b", q="b", t="1"}`, `{"t":1}`)
	newChecker(t, extractJSON("t", "u"), StructuredMetadata{Regex: "^[ta]$"})(`-a {"t":1,"u":2} meta {a="b", t="1"}`, `{"t":1,"u":2}`)
	newChecker(t, JSON{Regex: "."}, StructuredMetadata{Regex: "^t"})(`{"t1":1,"u":2} meta {t1="1"}`, `{"t1":1,"u":2}`)
	newChecker(t, StructuredMetadata{Values: map[string]string{"a": "", "q": "a"}}, StructuredMetadataDrop{Values: []string{"a"}})(`-a x meta {q="b"}`, `x`)
}

// Value holds the text that stage.replace has redacted.
func TestMetadataRegexDoesNotSelectTemplateVariables(t *testing.T) {
	redact := Replace{Expression: "(secret)", Replace: "{{ len .Value }}"}
	newChecker(t, redact, StructuredMetadata{Regex: ".*"})(`-a x 6 meta {a="b"}`, `x secret`)
}

func TestDrop(t *testing.T) {
	f := newChecker(t, extractJSON("p", "q"), Drop{Source: "p,q", Value: "1;2", Separator: ";"})
	f(`{"p":1}`, `{"p":1,"q":2}`, `{"p":1}`)
	f = newChecker(t, JSON{Expressions: map[string]string{"p": ""}}, Drop{Source: "p"})
	f(`no`, `{"p":null}`, `{"p":1}`, `{}`, `no`)
	f = newChecker(t, Logfmt{Mapping: map[string]string{"p": ""}}, Drop{Source: "p", Expression: "^$"})
	f(`p=1`, `p=1`, `x=1`)
	newChecker(t, extractJSON("p"), Drop{Source: "p", Expression: "^$"})(`{"p":null}`, `{"p":null}`, `{"p":""}`)
	newChecker(t, Drop{Expression: "healthz|readyz|livez"})("GET /", "GET /healthz", "GET /", "readyz")
	newChecker(t, Drop{LongerThan: 3})("123", "123", "1234")
	newChecker(t, Drop{LongerThan: 3, Expression: "x"})("1234 · x", "1234", "x", "123x")
	newChecker(t, Drop{OlderThan: time.Hour})("")
	p, r := newPipeline(t, Drop{OlderThan: time.Hour})
	list := newEntries(streamOf("a", "b"), "old", "new")
	list[0].Time, list[1].Time = time.Now().Add(-2*time.Hour).UnixNano(), time.Now().UnixNano()
	if err := p.Append(t.Context(), list); err != nil || r.lines() != "new" {
		t.Errorf("%v, %s", err, r.lines())
	}
	newChecker(t, Sampling{Rate: 0})("", "x", "y")
	newChecker(t, Sampling{Rate: 1})("x · y", "x", "y")
}

func TestMatchKeepsTheOrder(t *testing.T) {
	m := Match{Selector: `{a="b"} |= "m"`, Action: "keep", Stages: []Stage{StaticLabels{Values: map[string]string{"m": "1"}}}}
	newChecker(t, m, StaticLabels{Values: map[string]string{"z": "2"}})(`{m="1", z="2"} m1 · {z="2"} n2 · {m="1", z="2"} m3`, "m1", "n2", "m3")
	newChecker(t, Match{Selector: `{a="c"}`, Action: "keep", Stages: []Stage{Decolorize{}, StaticLabels{Values: map[string]string{"m": "1"}}}})("x", "x")
	newChecker(t, Match{Selector: `{a=~"b|c"} != "x"`, Action: "drop"})("x", "y", "x")
}

func TestContainers(t *testing.T) {
	values := asLabels("flags", "content", "time")
	f := newChecker(t, CRI{MaxPartialLines: 100})
	f(`{stream="stdout"} text`, "2026-07-01T12:00:00.5Z stdout F text")
	f(`{stream="stderr"}   indented`, "2026-07-01T12:00:00.5Z stderr F   indented")
	f(`{stream="stdout"} reedom · {stream="stdout"}  · x stdouts F y · STDOUT F x · 1	stdout F x`, "t stdout Freedom", "t stdout F", "x stdouts F y", "STDOUT F x", "1	stdout F x")
	f(`{stream="stdout"} one two three`, "t stdout P one ", "t stdout P two ", "t stdout F three")
	f(`{stream="stderr"} x · {stream="stdout"} ab`, "t stdout P a", "t stderr F x", "t stdout F b")
	newChecker(t, CRI{MaxPartialLines: 100}, values)(`{content="b", flags="F", stream="stdout", time="2"} ab`, "1 stdout P a", "2 stdout F b")
	newChecker(t, CRI{MaxPartialLines: 100, MaxPartialLineSize: 3, MaxPartialLineSizeTruncate: true})(`{stream="stdout"} abc`, "1 stdout P ab", "2 stdout F cd")
	newChecker(t, CRI{MaxPartialLines: 100, MaxPartialLineSizeTruncate: true})(`{stream="stdout"} abcd`, "1 stdout P ab", "2 stdout F cd")
	got := runStages(t, []Stage{CRI{MaxPartialLines: 1}}, "2026-07-01T12:00:00Z stdout P a", "2026-07-01T12:00:01.000000001Z stdout F b", "? stdout F c")
	if got[0].Time != 1782907201000000001 || got[1].Time != baseTime+2e9 {
		t.Errorf("times are %d and %d", got[0].Time, got[1].Time)
	}

	f = newChecker(t, Docker{})
	f("{stream=\"stderr\"} hi\n", `{"log":"hi\n","stream":"stderr","time":"2026-07-01T12:00:00Z"}`)
	f("x", `{"LOG":"x"}`)
	f(`{"log":""} · {"log":1} · no`, `{"log":""}`, `{"log":1}`, `no`)
	newChecker(t, Docker{}, asLabels("output", "timestamp"))(`{output="x", timestamp="t"} x`, `{"log":"x","time":"t"}`)
}

func TestTimestamps(t *testing.T) {
	f := func(failure, duplicate string, want ...string) {
		t.Helper()
		s := Timestamp{Source: "t", Format: "RFC3339", OnFailure: failure, OnDuplicate: duplicate}
		list := runStages(t, []Stage{extractJSON("t"), s}, `{"t":"2026-07-01T12:00:05Z"}`, `{"t":"?"}`, `{}`, `{"t":"2026-07-01T12:00:05Z"}`, `{"t":"2026-07-01T12:00:04Z"}`, `no`)
		var got []string
		for _, e := range list {
			got = append(got, time.Unix(0, e.Time).UTC().Format("05.999999999"))
		}
		if strings.Join(got, " ") != strings.Join(want, " ") {
			t.Errorf("%s, %s: %q; want %q", failure, duplicate, got, want)
		}
	}
	s := Timestamp{Source: "t", Format: "RFC3339", Fallbacks: []string{"Unix"}, OnFailure: "skip", OnDuplicate: "keep"}
	f("fudge", "fudge", "05", "05.000000001", "05.000000002", "05.000000003", "04", "04.000000001")
	f("skip", "keep", "05", "01", "02", "05", "04", "05")
	if got := runStages(t, []Stage{extractJSON("t"), s}, `{"t":1782907205}`); got[0].Time != 1782907205e9 {
		t.Errorf("the other format gives %d", got[0].Time)
	}
}

func TestRecurringTimestampsStayDistinct(t *testing.T) {
	s := Timestamp{Source: "t", Format: "UnixMs", OnFailure: "fudge", OnDuplicate: "fudge"}
	list := runStages(t, []Stage{extractJSON("t"), s}, `{"t":"5"}`, `{"t":"6"}`, `{"t":"5"}`, `{}`, `{"t":"6"}`)
	for i, want := range []int64{5e6, 6e6, 5e6 + 1, 5e6 + 2, 6e6 + 1} {
		if list[i].Time != want {
			t.Errorf("line %d has time %d; want %d", i, list[i].Time, want)
		}
	}
}

func TestFutureDatesWithoutYearGetDistinctCurrentTimes(t *testing.T) {
	s := Timestamp{Source: "t", Format: time.Stamp, Location: "UTC", OnFailure: "skip", OnDuplicate: "keep"}
	start := time.Now().UTC()
	line := func(ahead time.Duration) string { return `{"t":"` + start.Add(ahead).Format(time.Stamp) + `"}` }
	list := runStages(t, []Stage{extractJSON("t"), s}, line(time.Hour), line(20*time.Hour))
	if a, b := list[0].Time, list[1].Time; a < start.UnixNano() || b <= a || b > time.Now().Add(time.Second).UnixNano() {
		t.Errorf("times are %d and %d; want increasing times from %d", a, b, start.UnixNano())
	}
}

// A thousand lines of one second, and some without a time, also at the beginning: receivers get
// them in the order of the file, none long before another.
func TestTimesKeepTheOrder(t *testing.T) {
	s := Timestamp{Source: "t", Format: "RFC3339", OnFailure: "fudge", OnDuplicate: "fudge"}
	lines := []string{"a header", "of two lines"}
	for n := range 1000 {
		lines = append(lines, `{"t":"2020-01-01T12:00:05Z"}`)
		if n%7 == 0 {
			lines = append(lines, "no time")
		}
	}
	list := runStages(t, []Stage{extractJSON("t"), s}, lines...)
	for i := range list {
		if string(list[i].Line) != lines[i] || (i > 0 && list[i].Time <= list[i-1].Time) || list[i].Time-list[0].Time > 1e9 {
			t.Fatalf("line %d is %q at %d, after %d", i, list[i].Line, list[i].Time, list[max(i, 1)-1].Time)
		}
	}
}

func TestWindowsEvents(t *testing.T) {
	newChecker(t, extractJSON("message", "K"), EventLogMessage{}, asLabels("K", "K_extracted", "A_B"), Output{Source: "none"})(
		`{A_B="c:d", K="0", K_extracted="v1"} {"K":0,"message":"K: v1\r\nA B:  c:d \r\nnocolon"}`, `{"K":0,"message":"K: v1\r\nA B:  c:d \r\nnocolon"}`)
	newChecker(t, extractJSON("message", "K"), EventLogMessage{OverwriteExisting: true, DropInvalidLabels: true}, asLabels("K", "A_B"))(
		`{K="v1"} {"K":0,"message":"K: v1\r\nA B: c"}`, `{"K":0,"message":"K: v1\r\nA B: c"}`)
	newChecker(t, extractJSON("message"), EventLogMessage{})(`{"message":null}`, `{"message":null}`)
	event := `{"message":"Special.\r\n\r\nSubject:\r\n\tSecurity ID:\t\tS-1\r\n\tLogon ID:\t\t0xA\r\n\r\nPrivileges:\t\tP1\r\n\t\t\tP2\r\n\t\t\tP3"}`
	newChecker(t, extractJSON("message"), WindowsEvent{}, asLabels("Description", "Subject_SecurityID", "Subject_LogonID", "Privileges"))(
		`{Description="Special.", Privileges="P1,P2,P3", Subject_LogonID="0xA", Subject_SecurityID="S-1"} `+event, event)
}

func TestMultiline(t *testing.T) {
	m := Multiline{Firstline: "^S", MaxLines: 3, TrimNewlines: true, MaxWaitTime: time.Second}
	f := newChecker(t, m)
	f("x · S1\nc\nc · c · S2", "x", "S1", "c", "c", "c", "S2")
	f("S1\nc · S2", "S1\r", "c\r\n", "S2")
	m.MaxLines, m.TrimNewlines = 0, false
	newChecker(t, m)("S1\r\nc\nc\nc\nc", "S1\r", "c", "c", "c", "c")
	got := runStages(t, []Stage{extractJSON("x"), m, asLabels("x")}, "S", "c", "S2")
	if got[0].Time != baseTime || got[1].Time != baseTime+2e9 {
		t.Errorf("times are %d and %d", got[0].Time, got[1].Time)
	}
}

func TestEmptyLabelStagesChangeNothing(t *testing.T) {
	newChecker(t, asLabels(), StaticLabels{}, StructuredMetadata{})("x · y", "x", "y")
}

func TestLabelNamesMayHaveDots(t *testing.T) {
	got := formatEntries(runStages(t, []Stage{
		Regex{Expression: "(?P<pod>.+)"},
		Labels{SourceType: sourceExtracted, Values: map[string]string{"k8s.pod.name": "pod"}},
		StaticLabels{Values: map[string]string{"service.name": "shop"}},
	}, "web"))
	if want := `{"k8s.pod.name"="web", "service.name"="shop"} web`; got != want {
		t.Errorf("got %s; want %s", got, want)
	}
}
