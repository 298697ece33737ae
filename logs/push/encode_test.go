package push

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/golang/snappy"
	"github.com/google/go-cmp/cmp"
	lokipush "github.com/grafana/loki/pkg/push"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/logs"
)

// randomText returns text that does not compress well.
func randomText(n int) string {
	r, b := rand.New(rand.NewPCG(1, 2)), make([]byte, n)
	for i := range b {
		b[i] = byte(' ' + r.IntN(95))
	}
	return string(b)
}

// newStreamCache returns a cache without external labels.
func newStreamCache() *streamCache {
	s := &streamCache{tenants: &tenantSet{}, log: slog.New(slog.DiscardHandler)}
	s.setExternalLabels(nil)
	return s
}

// decodeRecords decodes recs with Loki's library, merging adjacent records of a tenant. It returns
// "time text meta" for each line, by tenant and labels.
func decodeRecords(t testing.TB, recs []queue.Record) map[string][]string {
	t.Helper()
	out := map[string][]string{}
	for begin := 0; begin < len(recs); {
		end := begin + 1
		for end < len(recs) && recordTenant(t, recs[end]) == recordTenant(t, recs[begin]) {
			end++
		}
		r, err := mergeRecords(recs[begin:end], nil)
		if err != nil {
			t.Fatal(err)
		}
		raw, err := snappy.Decode(nil, r.body)
		if err != nil {
			t.Fatal(err)
		}
		var req lokipush.PushRequest
		if err := req.Unmarshal(raw); err != nil {
			t.Fatal(err)
		}
		lines := 0
		for _, s := range req.Streams {
			for _, e := range s.Entries {
				key := r.tenant + s.Labels
				out[key] = append(out[key], fmt.Sprintf("%d %q %v", e.Timestamp.UnixNano(), e.Line, e.StructuredMetadata))
				lines++
			}
		}
		if lines != r.lines {
			t.Errorf("a request has %d lines; its records count %d", lines, r.lines)
		}
		begin = end
	}
	return out
}

func recordTenant(t testing.TB, rec queue.Record) string {
	t.Helper()
	b, err := readBlock(rec)
	if err != nil {
		t.Fatal(err)
	}
	return b.tenant
}

// expectedLines returns the expected result of decodeRecords for list.
func expectedLines(list []logs.Entry) map[string][]string {
	out := map[string][]string{}
	for _, e := range list {
		lset, _ := buildLabels(e.Stream.Labels, nil)
		key := e.Stream.Labels.Get(logs.LabelTenant) + lset.String()
		var meta lokipush.LabelsAdapter
		e.Meta.Range(func(l labels.Label) { meta = append(meta, lokipush.LabelAdapter{Name: l.Name, Value: l.Value}) })
		out[key] = append(out[key], fmt.Sprintf("%d %q %v", e.Time, e.Line, meta))
	}
	return out
}

func TestVector(t *testing.T) {
	const want = "0a1c0a077b613d2262227d12110a0408011002120178" + "1a060a016b120176"
	list := []logs.Entry{{
		Stream: &logs.Stream{Labels: labels.FromStrings("a", "b")}, Time: 1e9 + 2,
		Line: []byte("x"), Meta: labels.FromStrings("k", "v"),
	}}
	rec := (&encoder{}).encode(list, newStreamCache(), maxRecord, 0)[0]
	pieces, err := cutRecord(rec)
	if err != nil {
		t.Fatal(err)
	}
	r, err := mergeRecords([]queue.Record{joinPieces(pieces)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := hex.EncodeToString(r.body); got != "1e74"+want {
		t.Errorf("got %s; want 1e74%s", got, want)
	}
	if rec.MinTime != 1000 || rec.MaxTime != 1000 || rec.Items != 1 {
		t.Errorf("record %+v", rec)
	}
}

// randomEntries returns n lines of interleaved streams, with lengths up to maxLen.
func randomEntries(r *rand.Rand, n, streams, maxLen int) (list []logs.Entry) {
	text, pool := randomText(maxLen+100), make([]*logs.Stream, streams)
	for i := range pool {
		b := labels.NewBuilder(labels.FromStrings("pod", fmt.Sprint(i)))
		if r.IntN(3) == 0 {
			b.Set(logs.LabelTenant, fmt.Sprint(r.IntN(100)))
		}
		pool[i] = &logs.Stream{Labels: b.Labels()}
	}
	for range n {
		e := logs.Entry{Stream: pool[r.IntN(streams)], Time: r.Int64N(4e18) - 1e18, Line: []byte(text[:r.IntN(maxLen+1)])}
		if r.IntN(4) == 0 {
			e.Time = e.Time / 1e9 * 1e9
		}
		if r.IntN(5) == 0 {
			e.Meta = labels.FromStrings("trace", text[:r.IntN(50)+1], "x", "y")
		}
		list = append(list, e)
	}
	return list
}

// Encoding, merging, cutting and joining preserve the lines and their order.
func TestLokiDecodesEncodedRecords(t *testing.T) {
	c, known := &encoder{}, newStreamCache()
	for seed := range uint64(50) {
		r := rand.New(rand.NewPCG(seed, 0))
		given := randomEntries(r, 1+r.IntN(2000), 1+r.IntN(50), 1+r.IntN(500))
		recs := c.encode(given, known, 1000+r.IntN(maxRecord), 7)
		want := expectedLines(given)
		if diff := cmp.Diff(want, decodeRecords(t, recs)); diff != "" {
			t.Fatalf("seed %d: %s", seed, diff)
		}
		for i, rec := range recs {
			pieces, err := cutRecord(rec)
			if err != nil || len(pieces) != int(rec.Items) {
				t.Fatalf("seed %d: %d pieces of %d lines, %v", seed, len(pieces), rec.Items, err)
			}
			rejoined := joinPieces(pieces)
			if rejoined.MinTime != rec.MinTime || rejoined.MaxTime != rec.MaxTime {
				t.Fatalf("seed %d: from %d to %d; want %d to %d", seed, rejoined.MinTime, rejoined.MaxTime, rec.MinTime, rec.MaxTime)
			}
			rejoined.Lane, recs[i] = rec.Lane, rejoined
		}
		if diff := cmp.Diff(want, decodeRecords(t, recs)); diff != "" {
			t.Fatalf("seed %d, after cut and join: %s", seed, diff)
		}
	}
}

// A line that fits in no record is dropped and counted; the others are encoded.
func TestOversizedLineIsDropped(t *testing.T) {
	s := &logs.Stream{Labels: labels.FromStrings("a", "b")}
	c := &encoder{}
	recs := c.encode([]logs.Entry{{Stream: s, Line: []byte("x")}, {Stream: s, Line: make([]byte, maxEntry)}, {Stream: s, Line: []byte("y")}}, newStreamCache(), maxRecord, 0)
	if got := decodeRecords(t, recs)[`{a="b"}`]; len(got) != 2 || c.oversized != 1 {
		t.Errorf("%d lines, %d left out", len(got), c.oversized)
	}
	if recs := c.encode([]logs.Entry{{Stream: s, Line: make([]byte, maxEntry)}}, newStreamCache(), maxRecord, 0); len(recs) != 0 {
		t.Errorf("%d records; want none", len(recs))
	}
}

func FuzzEncode(f *testing.F) {
	f.Add([]byte("\x01a line\n\x02another\n"), int64(1), uint16(100))
	f.Add([]byte("\x00\n\n\n\xff"), int64(-1), uint16(0))
	f.Fuzz(func(t *testing.T, text []byte, at int64, maxBytes uint16) {
		pool := [4]*logs.Stream{}
		for i := range pool {
			pool[i] = &logs.Stream{Labels: labels.FromStrings("a", fmt.Sprint(i), logs.LabelTenant, strings.Repeat("t", i%2))}
		}
		var given []logs.Entry
		for l := range strings.Lines(string(text)) {
			at = at%4e18 + int64(len(l))
			given = append(given, logs.Entry{Stream: pool[l[0]%4], Time: at, Line: []byte(l[1:])})
		}
		if diff := cmp.Diff(expectedLines(given), decodeRecords(t, (&encoder{}).encode(given, newStreamCache(), int(maxBytes), 0))); diff != "" {
			t.Error(diff)
		}
	})
}

// An arbitrary payload is either decoded or rejected.
func FuzzCut(f *testing.F) {
	s := &logs.Stream{Labels: labels.FromStrings("a", "b")}
	f.Add((&encoder{}).encode([]logs.Entry{{Stream: s, Line: []byte("x")}}, newStreamCache(), maxRecord, 0)[0].Payload)
	f.Fuzz(func(t *testing.T, payload []byte) {
		if len(payload) > 4 {
			putRawSize(payload, int(binary.LittleEndian.Uint32(payload)%(1<<20)))
		}
		if pieces, err := cutRecord(queue.Record{Kind: kindPush, Payload: payload}); err == nil && len(pieces) > 0 {
			joinPieces(pieces)
		}
	})
}

func TestLongLabelsAreNotRepeatedForEachLine(t *testing.T) {
	const labelBytes, lines = 100 << 10, 1000
	stream := &logs.Stream{Labels: labels.FromStrings("a", randomText(labelBytes))}
	list := make([]logs.Entry, lines)
	for i := range list {
		list[i] = logs.Entry{Stream: stream, Time: int64(i), Line: []byte("x")}
	}

	recs := new(encoder).encode(list, newStreamCache(), maxRecord, 0)
	if len(recs) != 1 || recs[0].Items != lines || len(recs[0].Payload) > 2*labelBytes {
		t.Errorf("got %d records, the first with %d lines in %d bytes", len(recs), recs[0].Items, len(recs[0].Payload))
	}
}
