package scrapecache

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/crc32"
	"hash/maphash"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/textparse"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/protofield"
	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// An emptyHeap leaves the whole budget to the scrape.
type emptyHeap struct{}

func (emptyHeap) Measure() memory.Usage { return memory.Usage{} }
func (emptyHeap) Collect()              {}
func (emptyHeap) SetLimit(int64)        {}

// newBoundedVisit returns a visit with a budget of 64 MiB. Each bit of options enables one setting.
func newBoundedVisit(media string, options uint8) *Visit {
	rules, target := decodeOptions(options)
	target.Timeout = time.Minute
	return &Visit{
		Rules: rules, Target: target, Memory: &Cache{}, Sink: &nullSink{}, Time: time.Unix(1000, 0),
		Page: fetch.Page{ContentType: media}, Check: func() error { return nil },
		Budget: memory.NewBudget(memory.Config{Limit: 64 << 20, Heap: emptyHeap{}}).NewAccount(),
	}
}

// nest wraps content in fields, of which the first is the outermost.
func nest(content string, numbers ...protowire.Number) string {
	for _, number := range slices.Backward(numbers) {
		content = string(protofield.Append(nil, number, []byte(content)))
	}
	return content
}

func encodeFamily(name string, kind byte, fields string) string {
	return string(protowire.AppendString(nil, nest(name, nameField)+"\x18"+string(kind)+fields))
}

func TestExtremePageFailsBeforeItIsDecoded(t *testing.T) {
	f := func(name, media string, options uint8, page, want string) {
		t.Helper()
		w, v := New(maphash.MakeSeed()), newBoundedVisit(media, options)
		v.Page.Body = []byte(page)

		var r Result
		cost := fuzztest.MeasureCost(func() {
			r = w.AppendPage(v)
			for range v.ListSeries(v.Page.Body) {
			}
		})
		if r.Err == nil || !strings.Contains(r.Err.Error(), want) || len(r.Err.Error()) > 500 || !r.Kept {
			t.Errorf("%s: the error is %.600v; want %q", name, r.Err, want)
		}
		if cost.Bytes > 32<<20 {
			t.Errorf("%s: %d MiB are allocated", name, cost.Bytes>>20)
		}
	}
	many := func(s string) string { return strings.Repeat(s, 1_000_000) }
	const native, nhcb = 1 << 5, 1 << 7

	for _, options := range []uint8{0, native | nhcb} {
		for _, media := range []string{mediaText, mediaOpenMetrics} {
			f("labels", media, options, "x{"+many(`a="",`)+"} 1\n", "line 1: line has more than 32768 labels")
			f("newlines", media, options, "x{"+many("\"\n\"=\"\",")+"} 1\n", "more than 32768 labels")
			f("after a name", media, options, "# HELP \"a\nb\" c\nx{"+many("\"\n\"=\"\",")+"} 1\n", "more than 32768 labels")
			f("value", media, options, "x "+many("123456789")+"\n", "longer than 8 MiB")
			f("open name", media, options, "# HELP \""+many("12345678\n"), "longer than 8 MiB")
			f("quoted error", media, options, "x "+strings.Repeat("\xff", 100_000)+"\n", "\\xff")
		}
		f("NUL", mediaText, options, "x{"+many("a=\x00\"\",")+"} 1\n", "more than 32768 labels")
		f("escaped NUL", mediaText, options, "x{"+many("ab=\"\\\x00\"\n\",")+"} 1\n", "longer than 8 MiB")
		f("exemplar", mediaOpenMetrics, options, "x 1 # {"+many(`a="",`)+"} 1\n", "more than 32768 labels")

		f("zeros", mediaProtobuf, options, many("\x00\x00"), "in a row are empty")
		f("names", mediaProtobuf, options, many(encodeFamily("x", 1, "")), "in a row are empty")
		f("metrics", mediaProtobuf, options, encodeFamily("x", 1, many("\x22\x00\x22\x00")), "not enough memory")
		f("help", mediaProtobuf, options, encodeFamily("x", 1, nest(many("123456789"), 2)), "longer than 8 MiB")
		f("group", mediaProtobuf, options, encodeFamily("x", 4, nest("\x7b\x7c"+nest(many("\x1a\x00"), 7), 4)), "malformed")
		for _, path := range [][]protowire.Number{
			{1}, {3, 2, 1}, {4, 3}, {7, 3}, {7, 3, 3, 1}, {7, 9}, {7, 12}, {7, 16}, {7, 16, 1},
		} {
			last := len(path) - 1
			metric := nest(many(nest("", path[last])), path[:last]...)
			f(fmt.Sprint(path), mediaProtobuf, options, encodeFamily("x", 4, nest(metric, 4)), "a metric has more than 32768")
		}
		for _, number := range []protowire.Number{10, 11, 13, 14} {
			f(fmt.Sprint(number), mediaProtobuf, options, encodeFamily("x", 4, nest(many("\x00"), 4, 7, number)), "more than 32768")
		}

		histogram := nest(strings.Repeat("\x02", 30_000), 4, 7, 13)
		f("histograms", mediaProtobuf, options, encodeFamily("x", 4, strings.Repeat(histogram, 300)), "not enough memory")
	}
	f("buckets", mediaText, nhcb, "# TYPE x histogram\n"+strings.Repeat("x_bucket{le=\"1\"} 1\n", 40_000), "a metric has more than 32768")
}

func TestSecondPageIsChargedForWhatItAdds(t *testing.T) {
	f := func(media, first, second string) {
		t.Helper()
		w, v := New(maphash.MakeSeed()), newBoundedVisit(media, 0)
		v.Page.Body = []byte(first)
		if r := w.AppendPage(v); r.Err != nil {
			t.Fatal(r.Err)
		}

		v.Budget = memory.NewBudget(memory.Config{Limit: 4 << 20, Heap: emptyHeap{}}).NewAccount()
		v.Page.Body = []byte(second)
		if r := w.AppendPage(v); !memory.IsExhausted(r.Err) {
			t.Errorf("%.20q: the error is %v", second, r.Err)
		}
	}
	many := func(s string) string { return strings.Repeat(s, 100_000) }

	f(mediaText, "x 1\n", many("x 1\n"))
	f(mediaText, "x 1\n", many("x 1 5\n"))
	f(mediaText, "#\n", many("#\n"))
	f(mediaOpenMetrics, "x 1\n# EOF\n", many("x 1\n")+"# EOF\n")
	f(mediaOpenMetrics, "# HELP x y\n# EOF\n", many("# HELP x y\n")+"# EOF\n")
	f(mediaProtobuf, encodeFamily("x", 1, "\x22\x00"), many(encodeFamily("x", 1, "\x22\x00")))

	// The page keeps its size, but its bytes move from the help into the name of each series.
	var list string
	for i := range 200 {
		list += nest(nest("i", 1)+nest(fmt.Sprint(i), 2), 4, 1)
	}
	long := strings.Repeat("x", 50_000)
	f(mediaProtobuf, encodeFamily("x", 1, nest(long, 2)+list), encodeFamily(long, 1, nest("x", 2)+list))
}

func repeatNumbered(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

// Each of these pages would take a minute or allocate 10 GB in quadratic time.
func TestOrdinaryPageIsParsedInLinearTime(t *testing.T) {
	f := func(media string, options uint8, page string) {
		t.Helper()
		v := newBoundedVisit(media, options)
		v.Page.Body = []byte(page)

		var r Result
		cost := fuzztest.MeasureCost(func() { r = New(maphash.MakeSeed()).AppendPage(v) })
		if r.Err != nil || r.Total != 20_000 || cost.Bytes > 512<<20 || cost.Time > 3*time.Second {
			t.Errorf("%.30q: %d samples, %d MiB, %s, %v", page, r.Total, cost.Bytes>>20, cost.Time, r.Err)
		}
	}
	const starts, metadata, native, nhcb = 1, 1 << 2, 1 << 5, 1 << 7
	help := strings.Repeat("h", 1<<20)

	counters := "# TYPE c counter\n" + repeatNumbered("c_total{i=\"%d\"} 1\n", 20_000)
	f(mediaOpenMetrics, starts, counters+"# EOF\n")
	f(mediaOpenMetrics, starts, counters+repeatNumbered("c_created{i=\"%d\"} 1\n", 20_000)+"# EOF\n")
	f(mediaOpenMetrics, starts|nhcb, "# TYPE h histogram\n"+repeatNumbered("h_bucket{i=\"%d\",le=\"+Inf\"} 1\n", 20_000)+"# EOF\n")
	f(mediaText, metadata, "# HELP c "+help+"\n"+counters)

	var histograms strings.Builder
	for i := range 20_000 {
		histograms.WriteString(nest(nest(nest("i", 1)+nest(fmt.Sprint(i), 2), 1)+nest("", 7, 12), 4))
	}
	f(mediaProtobuf, native|metadata, encodeFamily("h", 4, nest(help, 2)+histograms.String()))
}

func TestStartTimestampsEqualThoseOfPrometheus(t *testing.T) {
	found := 0
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 1))
		var page bytes.Buffer
		for family := range 4 {
			kind := []string{"counter", "histogram", "summary", "gauge"}[r.IntN(4)]
			bound := map[string]string{"histogram": `,le="1"`, "summary": `,quantile="1"`}[kind]
			fmt.Fprintf(&page, "# TYPE f%d %s\n", family, kind)
			for range r.IntN(12) {
				suffix := []string{"_total", "_sum", "_created", "_created"}[r.IntN(4)]
				labels := fmt.Sprintf(`a="%d_created"`, r.IntN(5)/4)
				if suffix == "_total" {
					labels += bound
				}
				fmt.Fprintf(&page, "f%d%s{%s} %d\n", family, suffix, labels, 1+r.IntN(1000))
			}
		}
		page.WriteString("# EOF\n")

		v := newBoundedVisit(mediaOpenMetrics, 1)
		var got, want []int64
		for p := range v.listSamples(page.Bytes(), time.Minute) {
			got = append(got, p.StartTimestamp())
		}
		p, _ := textparse.New(page.Bytes(), mediaOpenMetrics, nil, v.parserOptions())
		for kind, err := p.Next(); err == nil; kind, err = p.Next() {
			if kind == textparse.EntrySeries {
				want = append(want, p.StartTimestamp())
			}
		}

		if !slices.Equal(got, want) {
			t.Fatalf("seed %d: got %v, want %v for\n%s", seed, got, want, &page)
		}
		if cmp.Or(got...) != 0 {
			found++
		}
	}
	if found < 100 {
		t.Errorf("only %d pages have a start timestamp", found)
	}
}

// FuzzRepeatedElement repeats a part of a page until it has 2 MiB, since the engine makes only small inputs.
// Such a page is slow, so the engine tries two short ones first. For protobuf, path has
// the numbers of the fields around the part.
func FuzzRepeatedElement(f *testing.F) {
	for _, options := range []uint8{0, 0xff} {
		f.Add(uint8(0), "x{", `a="",`, "} 1\n", []byte{}, options)
		f.Add(uint8(0), "", "x 1\n", "", []byte{}, options)
		f.Add(uint8(1), "# TYPE x counter\n", "x_total{a=\"bcdefghijklmnopqrstuvwxyz\"} 1\n", "# EOF\n", []byte{}, options)
		f.Add(uint8(2), "", "\x00", "", []byte{}, options)
		f.Add(uint8(2), "\x0a\x01x\x18\x04", "\x1a\x00", "", []byte{4, 7}, options)
	}

	f.Fuzz(func(t *testing.T, format uint8, head, part, tail string, path []byte, options uint8) {
		media := []string{mediaText, mediaOpenMetrics, mediaProtobuf}[format%3]
		measure := func(size int) fuzztest.Cost {
			middle := strings.Repeat(part, size/max(len(part), 1))
			for _, number := range slices.Backward(path[:min(len(path), 6)]) {
				middle = nest(middle, protowire.Number(number))
			}
			page := []byte(head + middle + tail)
			if media == mediaProtobuf && head != "" {
				page = protowire.AppendBytes(nil, page)
			}
			return checkPageCosts(t, media, options, []byte(head+part+tail), page)
		}

		if fuzztest.IsFuzzing() {
			// Four times the size costs four times as much if that is linear, and sixteen times if it is
			// quadratic. The constants cover the noise of the measurement.
			short, long := measure(1<<10), measure(4<<10)
			growsFast := long.Bytes > 8*short.Bytes+256<<10 || long.Time > 8*short.Time+2*time.Millisecond

			// Only the full size shows a deep recursion, or a quadratic cost with a small factor.
			isSampled := crc32.ChecksumIEEE(fmt.Append(nil, format, head, part, tail, path, options))%256 == 0
			if !growsFast && !isSampled {
				return
			}
		}
		measure(2 << 20)
	})
}

// checkPageCosts scrapes successive pages of one target, and returns the cost of the last.
func checkPageCosts(t *testing.T, media string, options uint8, pages ...[]byte) (cost fuzztest.Cost) {
	w, v := New(maphash.MakeSeed()), newBoundedVisit(media, options)
	v.Budget = memory.NewBudget(memory.Config{Limit: 16 << 20, Heap: emptyHeap{}}).NewAccount()
	for _, page := range pages {
		v.Page.Body = page
		v.Deadline = time.Now().Add(time.Second)

		var r Result
		cost = fuzztest.MeasureCost(func() { r = w.AppendPage(v) })
		hasPanicked := r.Err != nil && strings.Contains(r.Err.Error(), "has caused a panic")

		// Most of these bytes are garbage.
		if hasPanicked || !r.Kept || cost.Bytes > 256<<20 || cost.Time > 3*time.Second {
			t.Errorf("%d bytes take %d MiB and %s: %v", len(page), cost.Bytes>>20, cost.Time, r.Err)
		}
	}
	return cost
}
