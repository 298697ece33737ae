package syslog

import (
	"bytes"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// newYear is when messages of the tests arrive.
var newYear = time.Date(2027, 1, 1, 0, 0, 5, 0, time.UTC)

func formatMessage(m *Message) string {
	out := []string{m.Facility() + "." + m.Severity()}
	if m.Time != noTime {
		out = append(out, time.Unix(0, m.Time).UTC().Format(time.RFC3339Nano))
	}
	for _, f := range []struct {
		name  string
		value []byte
	}{{"host", m.Host}, {"app", m.App}, {"proc", m.Proc}, {"id", m.ID}, {"data", m.Data}, {"counter", m.Counter}, {"sequence", m.Sequence}} {
		if len(f.value) > 0 {
			out = append(out, f.name+"="+string(f.value))
		}
	}
	return strings.Join(out, " ") + " | " + string(m.Text)
}

func TestMessagesAreParsed(t *testing.T) {
	f := func(format Format, message, want string) {
		t.Helper()
		var m Message
		ok := format.Parse([]byte(message), newYear, &m)
		if got := formatMessage(&m); got != want || !ok {
			t.Errorf("%s\ngot  %s, %v\nwant %s", message, got, ok, want)
		}
	}
	standard := Format{Kind: RFC5424}
	f(standard, `<34>1 2003-10-11T22:14:15.003Z mymachine.example.com su - ID47 - `+"\xef\xbb\xbf'su root' failed", `auth.critical 2003-10-11T22:14:15.003Z host=mymachine.example.com app=su id=ID47 | 'su root' failed`)
	f(standard, `<165>1 2003-08-24T05:14:15.000003-07:00 192.0.2.1 myproc 8710 - - %% It's time`, `local4.notice 2003-08-24T12:14:15.000003Z host=192.0.2.1 app=myproc proc=8710 | %% It's time`)
	f(standard, `<165>1 2003-10-11T22:14:15.003Z h evntslog - ID47 [exampleSDID@32473 iut="3" eventSource="App\"]l"][b@1 c="d"] text [x]`, `local4.notice 2003-10-11T22:14:15.003Z host=h app=evntslog id=ID47 data=[exampleSDID@32473 iut="3" eventSource="App\"]l"][b@1 c="d"] | text [x]`)
	f(standard, `<0>1 - - - - - -`, `kern.emergency | `)
	f(standard, "<191>1 - - - - - - two\nlines", "local7.debug | two\nlines")

	old := Format{Kind: RFC3164}
	f(old, `<34>Oct 11 22:14:15 mymachine su: 'su root' failed for lonvick on /dev/pts/8`, `auth.critical 2026-10-11T22:14:15Z host=mymachine app=su | 'su root' failed for lonvick on /dev/pts/8`)
	f(old, `<13>Dec  2 16:31:03 host app[23]: Test`, `user.notice 2026-12-02T16:31:03Z host=host app=app proc=23 | Test`)
	f(old, `<13>Dec 31 23:59:59 host app: last year`, `user.notice 2026-12-31T23:59:59Z host=host app=app | last year`)
	f(old, `<13>Jan 1 00:00:06 host app: this year`, `user.notice 2027-01-01T00:00:06Z host=host app=app | this year`)
	f(old, `<28>2026-12-02T16:49:23.123456+02:00 host app[1]: Test`, `daemon.warning 2026-12-02T14:49:23.123456Z host=host app=app proc=1 | Test`)
	f(old, `<13>Dec  2 16:31:03 app: no host`, `user.notice 2026-12-02T16:31:03Z app=app | no host`)
	f(old, `<13>Dec  2 16:31:03 host no tag: here`, `user.notice 2026-12-02T16:31:03Z host=host | no tag: here`)
	f(old, `<13>Dec  2 16:31:03 host http://x a`, `user.notice 2026-12-02T16:31:03Z host=host | http://x a`)
	f(old, `<13>Dec  2 16:31:03 host kernel: [1.5] ACPI`, `user.notice 2026-12-02T16:31:03Z host=host app=kernel | [1.5] ACPI`)
	f(old, `<13>Dec  2 16:31:03 word`, `user.notice 2026-12-02T16:31:03Z | word`)
	f(old, `<13>Dec  2 16:31:03`, `user.notice 2026-12-02T16:31:03Z | `)

	all := Format{Kind: RFC3164, Cisco: Cisco{Counter: true, Host: true, Sequence: true, Fraction: true}}
	const text = `%SYS-5-CONFIG_I: Configured from console`
	f(all, `<189>77: r1: 000073: *Jan  1 2006 23:12:00.975: `+text, `local7.notice 2006-01-01T23:12:00.975Z host=r1 counter=77 sequence=000073 | `+text)
	f(all, `<189>12: 000034: sw1: *Dec 26 10:00:00.123: `+text, `local7.notice 2026-12-26T10:00:00.123Z host=sw1 counter=12 sequence=000034 | `+text)
	f(all, `<189>12: 000034: Dec 26 10:00:00: `+text, `local7.notice 2026-12-26T10:00:00Z counter=12 sequence=000034 | `+text)
	f(Format{Kind: RFC3164, Cisco: Cisco{Sequence: true, Host: true}}, `<189>000034: sw1: Dec 26 10:00:00: `+text, `local7.notice 2026-12-26T10:00:00Z host=sw1 sequence=000034 | `+text)
	f(all, `<189>643: Dec  8 19:46:03.295 UTC: `+text, `local7.notice 2026-12-08T19:46:03.295Z counter=643 | `+text)
	f(Format{Kind: RFC3164, Cisco: Cisco{Sequence: true}}, `<189>000104: Dec 12 07:12:10: `+text, `local7.notice 2026-12-12T07:12:10Z sequence=000104 | `+text)
	f(all, `<13>Dec  2 16:31:03 host app: Test`, `user.notice 2026-12-02T16:31:03Z host=host app=app | Test`)

	f(Format{Kind: Raw}, `<189>77: anything`, `local7.notice | 77: anything`)
	f(Format{Kind: Raw}, `CEF:0|a`, `. | CEF:0|a`)
}

// A message in another format keeps all of its text, and its priority if it has one.
func TestOtherFormsKeepTheirText(t *testing.T) {
	f := func(kind Kind, message string, priority int, text string) {
		t.Helper()
		var m Message
		if (Format{Kind: kind}).Parse([]byte(message), newYear, &m) || m.Priority != priority || string(m.Text) != text || m.Time != noTime || m.Host != nil {
			t.Errorf("%s: got %+v", message, m)
		}
	}
	f(RFC5424, "hello", -1, "hello")
	f(RFC5424, "<192>1 - - - - - - x", -1, "<192>1 - - - - - - x")
	f(RFC5424, "<>1 - - - - - - x", -1, "<>1 - - - - - - x")
	f(RFC5424, "<13>Oct 11 22:14:15 a b: c", 13, "Oct 11 22:14:15 a b: c")
	f(RFC5424, "<13>1 yesterday - - - - - x", 13, "1 yesterday - - - - - x")
	f(RFC5424, `<13>1 - host - - - [a b="c x`, 13, `1 - host - - - [a b="c x`)
	f(RFC5424, `<13>1 - host  - - - - x`, 13, `1 - host  - - - - x`)
	f(RFC3164, "<13>1 - - - - - - x", 13, "1 - - - - - - x")
	f(RFC3164, "<13>Oct 41 22:14:15 a b: c", 13, "Oct 41 22:14:15 a b: c")
	f(RFC3164, "<13>ctN 11 22:14:15 a b: c", 13, "ctN 11 22:14:15 a b: c")
	f(RFC3164, "<13>Oct 11 22:14:15x", 13, "Oct 11 22:14:15x")
}

func TestStructuredDataParams(t *testing.T) {
	f := func(data, want string) {
		t.Helper()
		var out strings.Builder
		forEachParam([]byte(data), func(id, name, value string) { fmt.Fprintf(&out, "%s.%s=%s;", id, name, value) })
		if out.String() != want {
			t.Errorf("%s: got %s", data, out.String())
		}
	}
	f(`[a@1 b="c" d="e\"\]\\\n"][f][g h=""]`, `a@1.b=c;a@1.d=e"]\\n;g.h=;`)
	f(`[a b ="c"]`, `a.b=c;`)
	f(`[a b="c`, ``)
	f(`-`, ``)
}

// regexp5424 is the grammar of RFC 5424, as far as messages in use keep to it.
var regexp5424 = regexp.MustCompile(`(?s)^<([0-9]{1,3})>[1-9][0-9]{0,2} ([^ ]+) ([^ ]+) ([^ ]+) ([^ ]+) ([^ ]+) (-|(?:\[(?:[^"\]]|"(?:[^"\\]|\\.)*")*\])+)(?: (.*))?$`)

// The RFC 5424 parser agrees with a regular expression.
func Fuzz5424(f *testing.F) {
	for _, s := range []string{
		`<34>1 2003-10-11T22:14:15.003Z a su - ID47 - text`, `<165>1 - h e - I [e@1 i="3" s="A\"]l"][b c="d"] x [y]`,
		`<0>1 - - - - - -`, `<999>1 - - - - - -`, `<1>1 - - - - - [] x`, `<1>1 - - - - - [a\]`, `<1>1 - - - - - ["\`, "<1>1 - - - - - - \n",
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var m Message
		ok := Format{Kind: RFC5424}.Parse(b, newYear, &m)
		forEachParam(m.Data, func(string, string, string) {})
		want := regexp5424.FindSubmatch(b)
		if want != nil {
			priority, _ := strconv.Atoi(string(want[1]))
			at, err := time.Parse(time.RFC3339Nano, string(want[2]))
			if priority > 191 || (string(want[2]) != "-" && (err != nil || at.Year() < 1970 || at.Year() > 2261)) {
				want = nil
			}
		}
		if ok != (want != nil) {
			t.Fatalf("%q: parsed is %v", b, ok)
		}
		if !ok {
			return
		}
		for i, got := range [][]byte{m.Host, m.App, m.Proc, m.ID, m.Data, m.Text} {
			w := want[i+3]
			if string(w) == "-" && i < 5 {
				w = nil
			}
			if i == 5 {
				w = bytes.TrimPrefix(w, []byte("\xef\xbb\xbf"))
			}
			if !bytes.Equal(got, w) {
				t.Errorf("%q: part %d is %q; want %q", b, i, got, w)
			}
		}
	})
}

// regexp3164 is the usual form of a message of RFC 3164.
var regexp3164 = regexp.MustCompile(`(?s)^<([0-9]{1,2})>((?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec) (?:[ 1-3][0-9]|[1-9]) [0-9]{2}:[0-9]{2}:[0-9]{2}) ([^ ]*[^: ]) ([^ :\[]+)(?:\[([^\]]*)\])?: (.*)$`)

// numericZone matches a UTC offset in the position of the host name.
var numericZone = regexp.MustCompile(`^[+-](0[0-9]|1[0-4])(:?[0-5][0-9])?(:|$)`)

// The RFC 3164 parser agrees with a regular expression on typical messages.
func Fuzz3164(f *testing.F) {
	for _, s := range []string{
		`<34>Oct 11 22:14:15 mymachine su: 'su root'`, `<13>Dec  2 16:31:03 host app[23]: Test`, `<13>Feb 29 16:31:03 host app[]: `,
		`<28>2026-12-02T16:49:23+02:00 host app`, `<9>77: r1: 3: *Jan  1 2006 23:12:00.975 UTC: %S`, `<13>Dec 2 1:1:1`,
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var m Message
		Format{Kind: RFC3164, Cisco: Cisco{true, true, true, true}}.Parse(b, newYear, &m)
		ok := Format{Kind: RFC3164}.Parse(b, newYear, &m)
		want := regexp3164.FindSubmatch(b)
		if want == nil || numericZone.Match(want[3]) {
			return
		}
		at, err := time.Parse("Jan _2 15:04:05 2006", string(want[2])+" 2026")
		if err != nil {
			return
		}
		if next := at.AddDate(1, 0, 0); next.Sub(newYear) <= 26*time.Hour {
			at = next
		}
		wantTime := at.UnixNano()
		if at.Sub(newYear) > maxSkew {
			wantTime = noTime
		}
		if !ok || m.Time != wantTime || !bytes.Equal(m.Host, want[3]) || !bytes.Equal(m.App, want[4]) || !bytes.Equal(m.Proc, want[5]) || !bytes.Equal(m.Text, want[6]) {
			t.Errorf("%q: got %s; want %q", b, formatMessage(&m), want[2:])
		}
	})
}

func BenchmarkParse(b *testing.B) {
	text := strings.Repeat("x", 120)
	for _, c := range []struct {
		kind    Kind
		message string
	}{
		{RFC5424, `<165>1 2003-10-11T22:14:15.003Z mymachine.example.com evntslog 1234 ID47 [meta sequenceId="1"] ` + text},
		{RFC3164, `<34>Oct 11 22:14:15 mymachine.example.com nginx[1234]: ` + text},
		{Raw, `<34>` + text},
	} {
		b.Run(string(c.kind), func(b *testing.B) {
			var m Message
			message, format := []byte(c.message), Format{Kind: c.kind}
			b.ReportAllocs()
			for b.Loop() {
				if !format.Parse(message, newYear, &m) {
					b.Fatal("not parsed")
				}
			}
		})
	}
}
