package process

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/logs"
)

// A fakeFile gives lines that can be read again.
type fakeFile struct {
	origin *logs.Origin
	stream *logs.Stream
	end    int64
}

func newFakeFile(name string) *fakeFile {
	return &fakeFile{origin: &logs.Origin{}, stream: streamOf("a", "b", "filename", name)}
}

// read returns lines as the next ones of the file.
func (f *fakeFile) read(lines ...string) []logs.Entry {
	list := newEntries(f.stream, lines...)
	for i := range list {
		list[i].Origin, list[i].At = f.origin, f.end
		f.end += int64(len(lines[i])) + 1
	}
	return list
}

var testMultiline = Multiline{Firstline: "^S", MaxLines: 128, MaxWaitTime: 3 * time.Second, TrimNewlines: true}

func appendAll(t *testing.T, p *Pipeline, list []logs.Entry) {
	t.Helper()
	if err := p.Append(t.Context(), list); err != nil {
		t.Fatal(err)
	}
}

func checkReceived(t *testing.T, r *recorder, want string) {
	t.Helper()
	if got := r.lines(); got != want {
		t.Errorf("arrived:\n%q; want\n%q", got, want)
	}
}

func checkPosition(t *testing.T, f *fakeFile, want int64) {
	t.Helper()
	if got := f.origin.Position(f.end); got != want {
		t.Errorf("after a restart the file is read from %d; want %d", got, want)
	}
}

// Buffered lines hold the position back, so that a restart does not split a block.
func TestBufferedLinesAreReadAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, r := newPipeline(t, testMultiline)
		f := newFakeFile("x")
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { _ = p.Run(ctx); close(done) }()
		appendAll(t, p, f.read("S1", "c", "S2", "d"))
		checkReceived(t, r, "S1\nc")
		checkPosition(t, f, 5)
		appendAll(t, p, newEntries(streamOf("from", "syslog"), "S1", "e"))
		f.origin.Close()
		cancel()
		<-done
		checkReceived(t, r, "S1\nc · S1\ne") // lines that cannot be read again are flushed at shutdown
		checkPosition(t, f, 5)
	})
}

// A pipeline that is removed while the file is still being read flushes its buffer and releases the
// position.
func TestRemovedPipelineFlushesBuffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, r := newPipeline(t, CRI{MaxPartialLines: 10}, testMultiline)
		f := newFakeFile("x")
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { _ = p.Run(ctx); close(done) }()
		appendAll(t, p, f.read("t stdout F S1", "t stdout F c", "t stderr P d"))
		cancel()
		<-done
		checkReceived(t, r, "S1\nc · d")
		checkPosition(t, f, f.end)
	})
}

// A block ends after max_wait_time without a line; later lines pass alone.
func TestBlocksExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, r := newPipeline(t, testMultiline)
		f := newFakeFile("x")
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { _ = p.Run(ctx); close(done) }()
		appendAll(t, p, f.read("S1"))
		time.Sleep(2 * time.Second)
		appendAll(t, p, f.read("c"))
		time.Sleep(2 * time.Second)
		checkReceived(t, r, "")
		time.Sleep(2 * time.Second)
		checkReceived(t, r, "S1\nc")
		checkPosition(t, f, f.end)
		appendAll(t, p, f.read("d"))
		checkReceived(t, r, "S1\nc · d")
		r.fail = errors.New("full")
		appendAll(t, p, f.read("S2"))
		time.Sleep(time.Minute)
		checkPosition(t, f, f.end-3)
		r.mu.Lock()
		r.fail = nil
		r.mu.Unlock()
		time.Sleep(time.Second)
		checkReceived(t, r, "S1\nc · d · S2")
		cancel()
		<-done
	})
}

// A slowSink delays each Append.
type slowSink struct {
	recorder
	delay time.Duration
}

func (s *slowSink) Append(ctx context.Context, list []logs.Entry) error {
	time.Sleep(s.delay)
	return s.recorder.Append(ctx, list)
}

// Blocks do not expire while the reader lags.
func TestBlocksWaitForLaggingReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		next := &slowSink{delay: 5 * time.Second}
		p, err := New(Config{Stages: []Stage{testMultiline}, Next: next})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { _ = p.Run(ctx); close(done) }()
		a, b := newFakeFile("a"), newFakeFile("b")
		appendAll(t, p, a.read("S1"))
		appendAll(t, p, b.read("x")) // takes 5 s
		appendAll(t, p, a.read("c"))
		time.Sleep(10 * time.Second)
		checkReceived(t, &next.recorder, "x · S1\nc")
		cancel()
		<-done
	})
}

// Hundreds of files with stack traces are read in turn, and each has to wait a minute for the
// next: no trace is cut. The last one of a file does not wait that long.
func TestTracesOfManyFilesAreWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		next := &slowSink{delay: 100 * time.Millisecond}
		p, err := New(Config{Stages: []Stage{testMultiline}, Next: next})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { _ = p.Run(ctx); close(done) }()
		files := make([]*fakeFile, 500)
		for i := range files {
			files[i] = newFakeFile(fmt.Sprint(i))
		}
		const rounds = 4
		for n := range rounds {
			for _, f := range files {
				f.origin.Lag(true)
				appendAll(t, p, f.read("b", "c", fmt.Sprint("S", n), "a"))
				f.origin.Lag(n+1 < rounds)
				time.Sleep(time.Millisecond) // reading
			}
		}
		synctest.Sleep(10 * time.Second)
		cut := 0
		for _, e := range next.got {
			if s := string(e.Line); s[0] == 'S' && s != fmt.Sprintf("S%c\na\nb\nc", s[1]) && s != fmt.Sprintf("S%d\na", rounds-1) {
				cut++
			}
		}
		if want := len(files) * (rounds + 2); cut > 0 || len(next.got) != want { // two lines were before the first trace
			t.Errorf("%d traces are cut; %d lines have arrived, want %d", cut, len(next.got), want)
		}
		cancel()
		<-done
	})
}

// A failed Append restores the buffer, so that the lines can be retried.
func TestFailedAppendRollsBackBuffer(t *testing.T) {
	p, r := newPipeline(t, CRI{MaxPartialLines: 10}, testMultiline)
	f := newFakeFile("x")
	appendAll(t, p, f.read("t stdout F S1", "t stdout F c", "t stdout P d"))
	retried := f.read("t stdout F e", "t stdout F S2", "t stdout P f", "t stdout F g", "t stdout F S3")
	r.fail = errors.New("full")
	for range 3 {
		if err := p.Append(t.Context(), retried); !errors.Is(err, r.fail) {
			t.Fatal(err)
		}
		checkPosition(t, f, 0)
	}
	r.fail = nil
	appendAll(t, p, retried)
	checkReceived(t, r, "S1\nc\nde · S2\nfg")
	checkPosition(t, f, retried[4].At)
}

// The buffer is also restored after a block has ended at max_lines.
func TestFailureAfterAFullBlock(t *testing.T) {
	short := testMultiline
	short.MaxLines = 2
	p, r := newPipeline(t, short)
	f := newFakeFile("x")
	appendAll(t, p, f.read("S1", "c"))
	retried := f.read("d")
	r.fail = errors.New("full")
	if err := p.Append(t.Context(), append(retried, f.read("S2")...)); !errors.Is(err, r.fail) {
		t.Fatal(err)
	}
	checkPosition(t, f, f.end) // no line is buffered; the lines will be retried
	r.fail = nil
	appendAll(t, p, retried)
	checkPosition(t, f, retried[0].At)
	appendAll(t, p, f.read("S3"))
	checkReceived(t, r, "S1\nc · d")
	checkPosition(t, f, f.end-3)
}

// New stages continue the blocks of the old stages.
func TestReloadPreservesBlocks(t *testing.T) {
	p, r := newPipeline(t, extractJSON("x"), CRI{MaxPartialLines: 10}, testMultiline, asLabels("content"))
	f := newFakeFile("x")
	update := func(stages ...Stage) {
		t.Helper()
		if err := p.Update(Config{Stages: stages, Next: r}); err != nil {
			t.Fatal(err)
		}
	}
	appendAll(t, p, f.read("t stdout F S1", "t stdout P a"))
	update(StaticLabels{Values: map[string]string{"z": "1"}}, CRI{MaxPartialLines: 10}, testMultiline, asLabels("flags", "content"))
	appendAll(t, p, f.read("t stdout F b"))
	update(CRI{MaxPartialLines: 5}, StaticLabels{Values: map[string]string{"new": "1"}})
	appendAll(t, p, f.read("t stdout F c"))
	if got := formatEntries(r.got); got != `{content="S1", filename="x", stream="stdout", z="1"} S1`+"\nab"+` · {filename="x", new="1", stream="stdout"} c` {
		t.Errorf("arrived: %s", got)
	}
	checkPosition(t, f, f.end)
	if !p.buffer.isEmpty() {
		t.Error("the buffer is not empty")
	}
}

// Two stages may be swapped while both have buffered lines.
func TestReloadThatMovesStages(t *testing.T) {
	parts := CRI{MaxPartialLines: 10}
	p, r := newPipeline(t, parts, testMultiline)
	f := newFakeFile("x")
	appendAll(t, p, f.read("t stdout F S1", "t stdout P a"))
	if err := p.Update(Config{Stages: []Stage{testMultiline, parts}, Next: r}); err != nil {
		t.Fatal(err)
	}
	appendAll(t, p, f.read("S t stdout F x"))
	p.flushBlocks(t.Context(), func(*block) bool { return true })
	if got := r.lines(); got != "S1 · a · S t stdout F x" && got != "S1 · S t stdout F x · a" {
		t.Errorf("arrived: %s", got)
	}
	checkPosition(t, f, f.end)
}

// Lines of each file leave in order, and none is missing, while blocks end and pipelines
// change.
func TestOrderSurvivesExpiryAndReloads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, r := newPipeline(t, testMultiline)
		ctx, cancel := context.WithCancel(t.Context())
		var wg, run sync.WaitGroup
		run.Go(func() { _ = p.Run(ctx) })
		const files, batches = 20, 50
		for i := range files {
			wg.Go(func() {
				f := newFakeFile(fmt.Sprint(i))
				rnd := rand.New(rand.NewPCG(uint64(i), 1))
				n := 0
				for range batches {
					var lines []string
					for range rnd.IntN(5) + 1 {
						lines = append(lines, fmt.Sprintf("%c%d", "Scc"[rnd.IntN(3)], n))
						n++
					}
					if err := p.Append(ctx, f.read(lines...)); err != nil {
						t.Error(err)
					}
					time.Sleep(time.Duration(rnd.IntN(4000)) * time.Millisecond)
				}
				time.Sleep(time.Minute)
				if at := f.origin.Position(f.end); at != f.end {
					t.Errorf("file %d is held at %d of %d", i, at, f.end)
				}
			})
		}
		wg.Go(func() {
			for i := range 30 {
				time.Sleep(3 * time.Second)
				stages := []Stage{StaticLabels{Values: map[string]string{"n": fmt.Sprint(i)}}, testMultiline}
				if err := p.Update(Config{Stages: stages[:1+i%2], Next: r}); err != nil {
					t.Error(err)
				}
			}
		})
		wg.Wait()
		cancel()
		run.Wait()
		next := map[string]int{}
		for _, e := range r.got {
			name := e.Stream.Labels.Get("filename")
			for line := range strings.SplitSeq(string(e.Line), "\n") {
				if line[1:] != fmt.Sprint(next[name]) {
					t.Fatalf("file %s: %s after %d lines", name, line, next[name])
				}
				next[name]++
			}
		}
		if len(next) != files {
			t.Errorf("%d files", len(next))
		}
	})
}

// Endless parts of many streams stay within the bound, and all text arrives.
func TestEndlessPartsAreBounded(t *testing.T) {
	p, r := newPipeline(t, CRI{MaxPartialLines: 10_000})
	text := strings.Repeat("x", 64<<10)
	files := make([]*fakeFile, 300)
	for i := range files {
		files[i] = newFakeFile(fmt.Sprint(i))
	}
	for range 4 {
		for _, f := range files {
			appendAll(t, p, f.read("t stdout P "+text))
			if n := p.buffer.bytes.Load(); n > maxBufferBytes+int64(len(text)) {
				t.Fatalf("%d bytes are buffered", n)
			}
		}
	}
	p.flushBlocks(t.Context(), func(*block) bool { return true })
	sum := 0
	for _, e := range r.got {
		sum += len(e.Line)
	}
	if sum != 4*300*len(text) || p.buffer.bytes.Load() != 0 || p.buffer.numPartial.Load() != 0 {
		t.Errorf("%d bytes have arrived; %d are buffered for %d lines", sum, p.buffer.bytes.Load(), p.buffer.numPartial.Load())
	}
}

// Beyond max_partial_lines, buffered partial lines are flushed incomplete.
func TestTooManyPartialLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, r := newPipeline(t, CRI{MaxPartialLines: 2})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { _ = p.Run(ctx); close(done) }()
		a := newFakeFile("a")
		b := newFakeFile("b")
		c := newFakeFile("c")
		appendAll(t, p, a.read("t stdout P a1"))
		appendAll(t, p, b.read("t stdout P b1"))
		appendAll(t, p, c.read("t stdout P c1"))
		appendAll(t, p, a.read("t stdout F a2"))
		checkReceived(t, r, "a1 · a2")
		time.Sleep(time.Second)
		checkReceived(t, r, "a1 · a2 · b1")
		appendAll(t, p, c.read("t stdout F c2"))
		checkReceived(t, r, "a1 · a2 · b1 · c1c2")
		cancel()
		<-done
	})
}
