package testbed

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/gzip"
)

// A Mode defines the behaviour of a target.
type Mode struct {
	Kind  Kind          // empty: OK
	Delay time.Duration // before the response starts; 0: none
	Until time.Duration // if set, each delay is random between Delay and Until
}

// responseDelay returns the delay for scrape seq of target n.
func (m Mode) responseDelay(n, seq uint64) time.Duration {
	if m.Until <= m.Delay {
		return m.Delay
	}
	return m.Delay + time.Duration(rand.New(rand.NewPCG(n, seq)).Int64N(int64(m.Until-m.Delay)))
}

// A Kind is a type of response to a scrape.
type Kind string

// Types of response. A collector is expected to deliver only the types marked "counted".
const (
	OK        Kind = "ok"        // counted: the same series every time
	Churn     Kind = "churn"     // counted: a tenth of the series is new every time
	Shuffled  Kind = "shuffled"  // counted: the order of the lines changes every time
	Unsteady  Kind = "unsteady"  // counted: shuffled, and a tenth of the series is new every third time
	Down      Kind = "down"      // the connection is closed without a response
	Failing   Kind = "failing"   // status 500
	Drip      Kind = "drip"      // one byte every 50 ms
	Endless   Kind = "endless"   // an infinite body
	Bomb      Kind = "bomb"      // 1 GiB of one line in a megabyte of gzip
	Garbage   Kind = "garbage"   // an invalid exposition
	Duplicate Kind = "duplicate" // the same series twice with different values
)

const (
	textType        = "text/plain; version=0.0.4; charset=utf-8"
	openMetricsType = "application/openmetrics-text; version=1.0.0; charset=utf-8"

	// bodyVariants is the number of different bodies that a target compresses or encodes in
	// advance.
	bodyVariants = 4
)

// serve handles one scrape.
func (t *target) serve(w http.ResponseWriter, r *http.Request) {
	at := time.Now()
	seq, mode := t.startScrape()
	if !sleepContext(r.Context(), mode.responseDelay(t.n, seq)) {
		return
	}

	switch mode.Kind {
	case OK, Churn, Shuffled, Unsteady, "":
		if err := t.writeExposition(w, r, seq, mode.Kind); err == nil {
			t.finishScrape(seq, at, r.Header.Get(NodeHeader))
		}
	case Down:
		panic(http.ErrAbortHandler)
	case Failing:
		http.Error(w, "simulated failure", http.StatusInternalServerError)
	default:
		w.Header().Set("Content-Type", textType)
		t.writeBadResponse(w, r, mode.Kind)
	}
}

// sleepContext waits for d. It returns false if ctx is cancelled first.
func sleepContext(ctx context.Context, d time.Duration) bool {
	if d == 0 {
		return true
	}
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// writeExposition writes a full exposition that ends with the scrape count.
func (t *target) writeExposition(w http.ResponseWriter, r *http.Request, seq uint64, k Kind) error {
	t.renderMu.Lock()
	defer t.renderMu.Unlock()

	openMetrics := t.cfg.OpenMetrics && strings.Contains(r.Header.Get("Accept"), "openmetrics")
	h := w.Header()
	h.Set("Content-Type", textType)
	if openMetrics {
		h.Set("Content-Type", openMetricsType)
	}

	var text []byte // before the tail
	switch tail := t.appendScrapeCount(nil, seq, openMetrics); {
	case t.cfg.Protobuf:
		h.Set("Content-Type", protobufType)
		text = t.loadProtobuf(seq)
		t.buf = t.encodeScrapeCount(seq)
	case k != OK && k != "":
		t.body.patchValues(seq)
		t.buf = append(t.appendBody(t.buf[:0], seq, k), tail...)
	case t.cfg.Gzip && strings.Contains(r.Header.Get("Accept-Encoding"), "gzip"):
		h.Set("Content-Encoding", "gzip")
		text = t.loadGzipped(seq)
		t.buf = appendStored(t.buf[:0], tail)
	default:
		t.body.patchValues(seq)
		text = t.body.text
		t.buf = tail
	}

	h.Set("Content-Length", strconv.Itoa(len(text)+len(t.buf)))
	if _, err := w.Write(text); err != nil {
		return err
	}
	_, err := w.Write(t.buf)
	return err
}

// appendScrapeCount appends the family testbed_scrapes_total.
func (t *target) appendScrapeCount(dst []byte, seq uint64, openMetrics bool) []byte {
	header := formatFamilyHeader("testbed_scrapes_total", "counter", "Scrapes of this target.", t.cfg.OpenMetrics)
	dst = append(dst, header...)
	dst = fmt.Appendf(dst, "testbed_scrapes_total{target=%q} %d\n", t.name, seq)
	if openMetrics {
		dst = append(dst, "# EOF\n"...)
	}
	return dst
}

// appendBody appends the body, modified according to k.
func (t *target) appendBody(dst []byte, seq uint64, k Kind) []byte {
	b := t.body
	switch k {
	case Churn:
		dst = append(dst, b.text...)
		for i := range len(b.lines) / 10 {
			dst = fmt.Appendf(dst, "app_churn{build=\"%d\",number=\"%d\"} 1\n", seq, i)
		}
	case Shuffled, Unsteady:
		for _, i := range rand.New(rand.NewPCG(seq, t.n)).Perm(len(b.lines) - 1) {
			line := b.text[b.lines[i]:b.lines[i+1]]
			line = line[:bytes.IndexByte(line, '\n')+1] // without the next family's header
			if k == Unsteady && i%10 == 0 {
				name := bytes.IndexByte(line, '{') + 1
				dst = append(dst, line[:name]...)
				dst = fmt.Appendf(dst, "build=\"%d\",", (seq+t.n)/3)
				line = line[name:]
			}
			dst = append(dst, line...)
		}
	default:
		dst = append(dst, b.text...)
	}
	return dst
}

var gzipWriters = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}

// loadGzipped returns the body of scrape seq as one gzip member, chosen from a few variants that
// are compressed once. The caller must hold renderMu.
func (t *target) loadGzipped(seq uint64) []byte {
	if t.gzipped == nil {
		for i := range bodyVariants {
			t.body.patchValues(uint64(i))
			var out bytes.Buffer
			z := gzipWriters.Get().(*gzip.Writer)
			z.Reset(&out)
			z.Write(t.body.text)
			z.Close()
			gzipWriters.Put(z)
			t.gzipped = append(t.gzipped, out.Bytes())
		}
	}
	return t.gzipped[seq%bodyVariants]
}

// appendStored appends text as a gzip member that is not compressed:
//
//	| header [10] | 1 | length uint16 | ^length | text | crc32 | length uint32 |
//
// A gzip file is a sequence of members, so the part that changes with every scrape can follow a
// precompressed part.
func appendStored(dst, text []byte) []byte {
	dst = append(dst, 0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 255, 1)
	dst = binary.LittleEndian.AppendUint16(dst, uint16(len(text)))
	dst = binary.LittleEndian.AppendUint16(dst, ^uint16(len(text)))
	dst = append(dst, text...)
	dst = binary.LittleEndian.AppendUint32(dst, crc32.ChecksumIEEE(text))
	return binary.LittleEndian.AppendUint32(dst, uint32(len(text)))
}

// writeBadResponse writes a response that a collector should reject.
func (t *target) writeBadResponse(w http.ResponseWriter, r *http.Request, k Kind) {
	switch k {
	case Drip:
		writeSlowly(w, r, t.body.text)
	case Endless:
		for i := 0; r.Context().Err() == nil; i++ {
			if _, err := fmt.Fprintf(w, "endless{number=\"%d\"} 1\n", i); err != nil {
				return
			}
		}
	case Bomb:
		w.Header().Set("Content-Encoding", "gzip")
		writeGzipBomb(w)
	case Garbage:
		io.WriteString(w, "garbage{label=\"\xff\xfe\"} 1\n}{ not a metric\n")
	case Duplicate:
		io.WriteString(w, "twice{a=\"b\"} 1\ntwice{a=\"b\"} 2\n")
	}
}

// writeSlowly writes text one byte at a time until the client disconnects.
func writeSlowly(w http.ResponseWriter, r *http.Request, text []byte) {
	for i := range text {
		if !sleepContext(r.Context(), 50*time.Millisecond) {
			return
		}
		w.Write(text[i : i+1])
		http.NewResponseController(w).Flush()
	}
}

// writeGzipBomb writes gzip data that expands to 1 GiB. It repeats one member 1024 times, which is
// cheap for the target.
func writeGzipBomb(w io.Writer) {
	var member bytes.Buffer
	z := gzip.NewWriter(&member)
	io.WriteString(z, strings.Repeat("bomb{inside=\"gzip\"} 1\n", 1<<20/22))
	z.Close()

	for range 1 << 10 {
		if _, err := w.Write(member.Bytes()); err != nil {
			return
		}
	}
}
