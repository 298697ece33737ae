package pprofdelta

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/pprof/profile"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

var memoryCounters = []string{"alloc_objects", "alloc_space"}

// encode returns p uncompressed.
func encode(t testing.TB, p *profile.Profile) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := p.WriteUncompressed(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// decode is the inverse of encode.
func decode(t testing.TB, b []byte) *profile.Profile {
	t.Helper()
	p, err := profile.ParseUncompressed(b)
	if err != nil {
		t.Fatal(err)
	}
	if err := p.CheckValid(); err != nil {
		t.Fatal(err)
	}
	return p
}

// sumByStack adds up the values of a profile by formatted stack. Stacks with only zeros are
// omitted.
func sumByStack(p *profile.Profile) map[string][]int64 {
	out := map[string][]int64{}
	for _, s := range p.Sample {
		var b strings.Builder
		for _, l := range s.Location {
			fmt.Fprintf(&b, "%x", l.Address)
			for _, line := range l.Line {
				fmt.Fprintf(&b, " %s:%d", line.Function.Name, line.Line)
			}
			b.WriteString("; ")
		}
		fmt.Fprint(&b, s.NumLabel, s.Label)
		sum := append([]int64{}, out[b.String()]...)
		if len(sum) == 0 {
			sum = make([]int64, len(s.Value))
		}
		for i, v := range s.Value {
			sum[i] += v
		}
		out[b.String()] = sum
	}
	for text, v := range out {
		if strings.Trim(fmt.Sprint(v), "[0 ]") == "" {
			delete(out, text)
		}
	}
	return out
}

// referenceDelta is a naive implementation of Diff.
func referenceDelta(before, after *profile.Profile, counters int) map[string][]int64 {
	past, out := sumByStack(before), map[string][]int64{}
	for text, now := range sumByStack(after) {
		v := append([]int64{}, now...)
		for i := range counters {
			if old := past[text]; old != nil {
				v[i] -= old[i]
			}
		}
		if strings.Trim(fmt.Sprint(v), "[0 ]") != "" {
			out[text] = v
		}
	}
	return out
}

// A process simulates a program that allocates memory.
type process struct {
	r *rand.Rand
	p *profile.Profile
}

func newProcess(seed uint64) *process {
	m := &profile.Mapping{ID: 1, File: "/bin/x", BuildID: "b"}
	p := &profile.Profile{
		SampleType: []*profile.ValueType{
			{Type: "alloc_objects", Unit: "count"}, {Type: "alloc_space", Unit: "bytes"},
			{Type: "inuse_objects", Unit: "count"}, {Type: "inuse_space", Unit: "bytes"},
		},
		PeriodType: &profile.ValueType{Type: "space", Unit: "bytes"}, Period: 512,
		DefaultSampleType: "alloc_space", TimeNanos: 1e18, Mapping: []*profile.Mapping{m},
	}
	return &process{r: rand.New(rand.NewPCG(seed, 7)), p: p}
}

// advance simulates 15 seconds of allocations.
func (p *process) advance() {
	p.p.TimeNanos += 15e9
	for range p.r.IntN(4) {
		n := uint64(len(p.p.Location) + 1)
		f := &profile.Function{ID: n, Name: fmt.Sprintf("main.f%d", n), Filename: "f.go"}
		g := &profile.Function{ID: n + 1000, Name: fmt.Sprintf("main.inlined%d", n), Filename: "f.go"}
		p.p.Function = append(p.p.Function, f, g)
		lines := []profile.Line{{Function: g, Line: 3}, {Function: f, Line: int64(n)}}
		p.p.Location = append(p.p.Location, &profile.Location{ID: n, Address: 0x1000 + 16*n, Mapping: p.p.Mapping[0], Line: lines})
	}
	for range p.r.IntN(5) {
		if len(p.p.Location) == 0 {
			break
		}
		s := &profile.Sample{Value: make([]int64, 4), NumLabel: map[string][]int64{"bytes": {int64(16 << p.r.IntN(2))}}}
		for range 1 + p.r.IntN(3) {
			s.Location = append(s.Location, p.p.Location[p.r.IntN(len(p.p.Location))])
		}
		p.p.Sample = append(p.p.Sample, s)
	}
	for _, s := range p.p.Sample {
		if p.r.IntN(3) == 0 {
			n := int64(p.r.IntN(100))
			s.Value[0], s.Value[1] = s.Value[0]+n, s.Value[1]+n*s.NumLabel["bytes"][0]
			s.Value[2], s.Value[3] = n/2, n/2*s.NumLabel["bytes"][0]
		}
	}
}

// Deltas match the naive implementation over the lifetime of many random processes.
func TestDeltasMatchReference(t *testing.T) {
	var d Differ
	for seed := range uint64(60) {
		x := newProcess(seed)
		var base Baseline
		before := x.p.Copy()
		for step := range 12 {
			x.advance()
			got, err := d.Diff(encode(t, x.p), base, memoryCounters, "")
			if err != nil {
				t.Fatal(err)
			}
			if (got.Profile == nil) != (step == 0) || !got.Counts || (got.Restart && step == 0) {
				t.Fatalf("seed %d, step %d: %+v", seed, step, got)
			}
			if step > 0 {
				delta := decode(t, got.Profile)
				if diff := cmp.Diff(referenceDelta(before, x.p, 2), sumByStack(delta)); diff != "" {
					t.Fatalf("seed %d, step %d: %s", seed, step, diff)
				}
				if delta.DurationNanos != 15e9 || delta.TimeNanos != x.p.TimeNanos || len(delta.Sample) != got.Kept {
					t.Errorf("took %d at %d with %d samples; kept %d", delta.DurationNanos, delta.TimeNanos, len(delta.Sample), got.Kept)
				}
			}
			if base, err = ParseBaseline(bytes.Clone(got.Baseline)); err != nil {
				t.Fatal(err)
			}
			before = x.p.Copy()
		}
	}
}

func TestDeltaOmitsUnreferencedEntries(t *testing.T) {
	x := newProcess(3)
	for len(x.p.Sample) < 40 {
		x.advance()
	}
	var d Differ
	first, err := d.Diff(encode(t, x.p), nil, memoryCounters, "")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range x.p.Sample {
		s.Value[2], s.Value[3] = 0, 0
	}
	x.p.Sample[0].Value[0]++
	whole := encode(t, x.p)
	got, err := d.Diff(whole, first.Baseline, memoryCounters, "the one before is missing")
	if err != nil {
		t.Fatal(err)
	}
	delta := decode(t, got.Profile)
	if got.Kept != 1 || len(delta.Function) > 2*len(x.p.Sample[0].Location) || len(got.Profile) > len(whole)/2 {
		t.Errorf("%d samples, %d functions, %d of %d bytes", got.Kept, len(delta.Function), len(got.Profile), len(whole))
	}
	if len(delta.Comments) != 1 || delta.Comments[0] != "the one before is missing" || delta.DefaultSampleType != "alloc_space" {
		t.Errorf("comments %q, default %q", delta.Comments, delta.DefaultSampleType)
	}
}

// After a restart, the delta holds the full counters.
func TestRestartCountsFromZero(t *testing.T) {
	x := newProcess(5)
	for range 20 {
		x.advance()
	}
	var d Differ
	before, err := d.Diff(encode(t, x.p), nil, memoryCounters, "")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range x.p.Sample {
		s.Value[0], s.Value[1] = s.Value[0]/2, s.Value[1]/2
	}
	got, err := d.Diff(encode(t, x.p), before.Baseline, memoryCounters, "")
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(sumByStack(x.p), sumByStack(decode(t, got.Profile))); diff != "" || !got.Restart {
		t.Errorf("restart %t: %s", got.Restart, diff)
	}
}

// This test uses real profiles of the test process.
func TestRuntimeProfilesAddUp(t *testing.T) {
	var d Differ
	readProfile := func() []byte {
		var b bytes.Buffer
		if err := pprof.Lookup("allocs").WriteTo(&b, 0); err != nil {
			t.Fatal(err)
		}
		r, err := gzip.NewReader(&b)
		if err != nil {
			t.Fatal(err)
		}
		raw, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		if n, size, err := Check(bufio.NewReader(bytes.NewReader(raw))); err != nil || n != len(decode(t, raw).Sample) || size != len(raw) {
			t.Fatalf("checked %d samples in %d of %d bytes: %v", n, size, len(raw), err)
		}
		return raw
	}
	var base Baseline
	var before *profile.Profile
	kept := [][]byte{}
	for step := range 4 {
		for range 100 {
			kept = append(kept, make([]byte, 64<<10))
		}
		raw := readProfile()
		got, err := d.Diff(raw, base, memoryCounters, "")
		if err != nil || got.Restart {
			t.Fatal(got.Restart, err)
		}
		after := decode(t, raw)
		if step > 0 {
			if diff := cmp.Diff(referenceDelta(before, after, 2), sumByStack(decode(t, got.Profile))); diff != "" {
				t.Fatalf("step %d: %s", step, diff)
			}
		}
		base, before = got.Baseline, after
	}
	_ = kept
}

// A profile without counters is its own delta.
func TestProfileWithoutCountersIsItsDelta(t *testing.T) {
	x := newProcess(1)
	x.advance()
	var d Differ
	got, err := d.Diff(encode(t, x.p), nil, []string{"contentions"}, "")
	if err != nil || got.Counts || got.Profile != nil || got.Baseline != nil || got.Samples != got.Kept {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestDamagedProfilesAreRejected(t *testing.T) {
	x := newProcess(2)
	for range 10 {
		x.advance()
	}
	whole := encode(t, x.p)
	var d Differ
	f := func(want string, b []byte) {
		t.Helper()
		if _, err := d.Diff(b, nil, memoryCounters, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("delta of %q: %v; want %q", b, err, want)
		}
		if _, _, err := Check(bufio.NewReader(bytes.NewReader(b))); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("check of %q: %v; want %q", b, err, want)
		}
	}
	f("profile is empty", nil)
	f("it is text that begins with", []byte("heap profile: 1: 2 [3: 4] @ heap/1048576\n"))
	f("it is text that begins with", []byte("<!DOCTYPE html><html><body>404</body></html>"))
	f("not a profile", []byte{0xff, 0xff, 0xff, 1, 2, 3})
	f("data is truncated", whole[:len(whole)-3])
	f("data is truncated", whole[:len(whole)/2])
	if _, err := d.Diff(whole, nil, memoryCounters, ""); err != nil {
		t.Errorf("after the damaged ones: %v", err)
	}
}

func TestParseBaselineRejectsInvalidInput(t *testing.T) {
	good := newBaseline(2, 1, 1).appendStack(7, []int64{1, 300})
	f := func(b []byte, ok bool) {
		t.Helper()
		if _, err := ParseBaseline(b); (err == nil) != ok {
			t.Errorf("%x: %v", b, err)
		}
	}
	f(nil, true)
	f(good, true)
	f(good[:len(good)-1], false)
	f(good[:baselineHeaderSize+3], false)
	f(good[:3], false)
	f(append([]byte{9}, good[1:]...), false)
	f(append([]byte{1, 200}, good[2:]...), false)
}

// No input causes a panic, and the delta of a valid profile can be parsed.
func FuzzDiff(f *testing.F) {
	for seed := range uint64(4) {
		x := newProcess(seed)
		for range 6 {
			x.advance()
		}
		f.Add(encode(f, x.p), []byte(newBaseline(2, 1, 1).appendStack(7, []int64{1, 300})))
	}
	files, _ := filepath.Glob("testdata/*.pb")
	for _, name := range files {
		b, err := os.ReadFile(name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b, []byte{})
	}
	f.Fuzz(func(t *testing.T, raw, peer []byte) {
		var d Differ
		base, err := ParseBaseline(peer)
		if err != nil {
			base = nil
		}
		fuzztest.CheckCost(t, len(raw), func() { _, _, _ = Check(bufio.NewReader(bytes.NewReader(raw))) })
		before, err := profile.ParseUncompressed(raw)
		readable := err == nil && before.CheckValid() == nil
		for range 2 {
			var got Delta
			fuzztest.CheckCost(t, len(raw)+len(peer), func() { got, err = d.Diff(raw, base, memoryCounters, "c") })
			if err != nil {
				return
			}
			if readable && got.Profile != nil {
				if _, err := profile.ParseUncompressed(got.Profile); err != nil {
					t.Fatalf("delta cannot be read: %v", err)
				}
			}
			base = got.Baseline
		}
	})
}

func BenchmarkDiff(b *testing.B) {
	x := newProcess(9)
	for len(x.p.Sample) < 2000 {
		x.advance()
	}
	var d Differ
	first, err := d.Diff(encode(b, x.p), nil, memoryCounters, "")
	if err != nil {
		b.Fatal(err)
	}
	x.advance()
	raw := encode(b, x.p)
	b.SetBytes(int64(len(raw)))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := d.Diff(raw, first.Baseline, memoryCounters, ""); err != nil {
			b.Fatal(err)
		}
	}
}
