package push

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// A reader simulates an endless file of numbered lines, assigned to streams in turn.
type reader struct {
	origin  *logs.Origin
	streams []*logs.Stream
	at      int64 // of the next line
}

func newReader(at int64, lset ...string) *reader {
	r := &reader{origin: &logs.Origin{ID: 7}, at: at}
	for i := range 6 {
		r.streams = append(r.streams, &logs.Stream{Labels: labels.FromStrings(append(lset, "pod", fmt.Sprint(i), "__tenant_id__", fmt.Sprint(i%2))...)})
	}
	return r
}

// read returns the next n lines, with the current time.
func (r *reader) read(n int) (list []logs.Entry) {
	now := time.Now().UnixNano()
	for i := range n {
		list = append(list, logs.Entry{
			Stream: r.streams[r.at/10%6], Time: now + int64(i), Line: fmt.Appendf(nil, "line %d", r.at), Origin: r.origin, At: r.at,
		})
		r.at += 10
	}
	return list
}

// A crash at or during any write causes no duplicates, even though the reader resumes before lines
// that are already queued, and with different labels.
func TestKillCausesNoDuplicates(t *testing.T) {
	seeds := uint64(200)
	if testenv.IsShort(t) {
		seeds = 30
	}
	reread := 0
	for seed := range seeds {
		synctest.Test(t, func(t *testing.T) { reread += killOnce(t, seed) })
	}
	if reread < int(seeds) {
		t.Errorf("only %d lines were read again in %d kills", reread, seeds)
	}
}

// killOnce returns how many queued lines were read again.
func killOnce(t *testing.T, seed uint64) int {
	r := rand.New(rand.NewPCG(seed, 1))
	disk := vfs.NewMem()
	unavailable := func(*http.Request) int { return http.StatusServiceUnavailable }
	fx := newFixture(t, func(c *Config) {
		c.FS = disk
		c.Drain = 0
		c.Endpoints[0].BatchBytes = 2000
	})
	fx.SetFault(unavailable)
	synctest.Wait() // the queue is open
	crash := &crashPoint{torn: r.IntN(3000)}
	crash.left.Store(1 + r.Int64N(30))
	disk.Intercept(crash.intercept)
	file, saved := newReader(0), int64(0)
	for crash.left.Load() > 0 {
		if saved = file.at; r.IntN(5) == 0 {
			saved = max(0, saved-10*r.Int64N(20)) // a stage holds a line
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		if err := fx.Append(ctx, file.read(1+r.IntN(100))); err != nil && crash.left.Load() > 0 {
			t.Fatal(err)
		}
		cancel()
		time.Sleep(time.Duration(r.IntN(600)) * time.Millisecond)
	}
	after := disk.Crash()
	fx.close()

	next := newFixture(t, func(c *Config) { c.FS = after })
	file = newReader(saved, "since", "today")
	for range 20 {
		if err := next.Append(t.Context(), file.read(1+r.IntN(100))); err != nil {
			t.Fatal(err)
		}
	}
	reread := 0
	if p := next.set.Handlers()[0].dedup.Load(); p != nil {
		for _, list := range p.byOrigin {
			for _, k := range list {
				if k.matched {
					reread++
				}
			}
		}
	}
	time.Sleep(10 * time.Second)
	next.close()
	received := map[string]int{}
	for _, text := range next.receivedLines() {
		received[text]++
	}
	for at := int64(0); at < file.at; at += 10 {
		if n := received[fmt.Sprint("line ", at)]; n != 1 {
			t.Fatalf("seed %d: line %d of %d came %d times; it was read again from %d on", seed, at, file.at, n, saved)
		}
	}
	return reread
}

// While a stage holds a line, all later lines are read again after each restart. They are skipped
// even after their original records are deleted.
func TestDeduplicationSurvivesManyRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, nil)
		for n := range 6 {
			file := newReader(0)
			for range 1 + n {
				if err := fx.Append(t.Context(), file.read(100)); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(time.Minute)
			fx.stop()
			fx.start()
		}
		fx.close()
		if n := len(fx.Lines()); n != 600 {
			t.Errorf("%d lines arrived; want 600", n)
		}
	})
}

// While the disk is full, files are read as fast as their lines are delivered, and not at all while
// the receiver is down. A kill then loses no lines.
func TestFullDiskLosesNoLines(t *testing.T) {
	for _, unavailable := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			disk := vfs.NewMem()
			fx := newFixture(t, func(c *Config) { c.FS, c.Drain = disk, 0 })
			synctest.Wait()
			full := func(op vfs.Op) error {
				if op.Kind == vfs.Write && strings.HasSuffix(op.Name, ".log") {
					return errors.New("no space left")
				}
				return nil
			}
			disk.Intercept(full)
			if unavailable {
				fx.SetFault(func(*http.Request) int { return http.StatusServiceUnavailable })
			}
			file, saved := newReader(0), int64(0)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			for fx.Append(ctx, file.read(100)) == nil {
				saved = file.at
			}
			if blocked := saved < 10*1000; blocked != unavailable {
				t.Errorf("%d lines were accepted in 5 s without a disk, receiver down: %v", saved/10, unavailable)
			}
			after, before := disk.Crash(), fx.receivedLines()
			fx.close()

			next := newFixture(t, func(c *Config) { c.FS = after })
			file = newReader(saved)
			if err := next.Append(t.Context(), file.read(100)); err != nil {
				t.Fatal(err)
			}
			next.close()
			received := map[string]bool{}
			for _, text := range append(before, next.receivedLines()...) {
				received[text] = true
			}
			if int64(len(received)) != file.at/10 {
				t.Errorf("%d of %d lines arrived", len(received), file.at/10)
			}
		})
	}
}

// A multiline block that was sent incomplete is sent again if it has grown.
func TestGrownBlockIsNotLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, nil)
		one := newReader(100).read(1)
		append1 := func(text string) {
			t.Helper()
			one[0].Line = []byte(text)
			one[0].Time = time.Now().UnixNano()
			if err := fx.Append(t.Context(), one); err != nil {
				t.Fatal(err)
			}
		}
		append1("S1\nc")
		fx.stop()
		fx.start()
		append1("S1\nc")
		append1("S1\nc\nd")
		fx.close()
		if got := strings.Join(fx.receivedLines(), " · "); got != "S1\nc · S1\nc\nd" {
			t.Errorf("got %q", got)
		}
	})
}

// Each branch of a line is queued once, whichever branches were queued before each restart.
func TestBranchesAreDeduplicatedSeparately(t *testing.T) {
	t.Run("available", func(t *testing.T) { checkBranchesAcrossRestarts(t, nil) })
	t.Run("outage", func(t *testing.T) {
		checkBranchesAcrossRestarts(t, func(*http.Request) int { return http.StatusServiceUnavailable })
	})
}

// checkBranchesAcrossRestarts adds a branch at each restart. fault applies until after the last one.
func checkBranchesAcrossRestarts(t *testing.T, fault func(*http.Request) int) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, nil)
		fx.SetFault(fault)
		for restart := range 4 {
			var list []logs.Entry
			for branch := restart; branch >= 0; branch-- { // the new branch comes first
				for _, e := range newReader(0).read(20) {
					e.Branch, e.Line = logs.Branch(branch), fmt.Appendf(e.Line, " in branch %d", branch)
					list = append(list, e)
				}
			}
			if err := fx.Append(t.Context(), list); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			fx.stop()
			fx.start()
		}
		if n := len(fx.Lines()); fault != nil && n > 0 {
			t.Fatalf("%d lines arrived during the outage", n)
		}
		fx.SetFault(nil)
		time.Sleep(time.Minute)
		fx.close()
		got := slices.Sorted(slices.Values(fx.receivedLines()))
		if total, distinct := len(got), len(slices.Compact(got)); total != 80 || distinct != 80 {
			t.Errorf("%d lines arrived, %d of them distinct; want 80", total, distinct)
		}
	})
}

func TestRefsOfEarlierBuildsMatchAnyBranch(t *testing.T) {
	var got []lineRef
	err := readLineRefs([]byte{7, 0, 0, 0, 0, 0, 0, 0, 11, 0, 4}, func(_ uint64, ref lineRef) { got = append(got, ref) })
	if err != nil || len(got) != 1 || got[0].at != 10 || !got[0].matches(&logs.Entry{At: 10, Line: []byte("line"), Branch: 3}) {
		t.Errorf("got %+v, %v", got, err)
	}
}

// Records without lineRefs are valid. They come from older queues, and from sources that cannot
// read lines again.
func TestLinesWithoutOriginHaveNoRefs(t *testing.T) {
	list := newReader(0).read(3)
	list[1].Origin = nil
	recs := (&encoder{}).encode(list[1:2], newStreamCache(), maxRecord, 0)
	if b, err := readBlock(recs[0]); err != nil || b.refs != nil {
		t.Errorf("references %x for a line that cannot be read again, %v", b.refs, err)
	}
	var got []string
	for _, rec := range (&encoder{}).encode(list, newStreamCache(), maxRecord, 0) {
		b, err := readBlock(rec)
		if err != nil {
			t.Fatal(err)
		}
		if err := readLineRefs(b.refs, func(_ uint64, ref lineRef) { got = append(got, fmt.Sprint(ref)) }); err != nil {
			t.Fatal(err)
		}
	}
	if len(got) != 2 {
		t.Errorf("got references %q; want 2", got)
	}
}

func FuzzReadLineRefs(f *testing.F) {
	var n lineRefs
	for _, e := range newReader(0).read(9) {
		n.add(&e)
	}
	n.endRun()
	f.Add(n.buf)
	f.Fuzz(func(_ *testing.T, b []byte) {
		_ = readLineRefs(b, func(uint64, lineRef) {})
	})
}
