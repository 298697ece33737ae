package queue

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/vfs"
)

// model is a reference implementation of Log on slices of record numbers.
type model struct {
	appended int
	next     int   // the next record to read
	inflight []int // read but not acked
	pending  []int // not yet on disk
}

// watermark is the lowest record that was not acked.
func (m *model) watermark() int {
	if len(m.inflight) > 0 {
		return min(m.inflight[0], m.next)
	}
	return m.next
}

func (m *model) countUnacked() int64 { return int64(m.appended - m.next + len(m.inflight)) }

// restart resets the model to the state after a process restart.
func (m *model) restart(from int) {
	m.next, m.inflight, m.pending = from, nil, nil
}

// A modelDriver applies the same operations to a Log and its model.
type modelDriver struct {
	testQueue
	m    model
	disk *vfs.Mem
	seqs map[int]uint64
	full bool // segment writes fail
}

// intercept fails segment writes, but not cursor writes.
func (p *modelDriver) intercept(op vfs.Op) error {
	if p.full && (op.Kind == vfs.Write || op.Kind == vfs.Create) && strings.HasSuffix(op.Name, liveSuffix) {
		return syscall.ENOSPC
	}
	return nil
}

func (p *modelDriver) doAppend(n int) {
	err := p.Append(makeRecords(p.m.appended, n)...)
	if err != nil {
		if !p.full && len(p.m.pending) == 0 {
			p.t.Fatal(err)
		}
		return
	}
	for range n {
		if p.full || len(p.m.pending) > 0 {
			p.m.pending = append(p.m.pending, p.m.appended)
		}
		p.m.appended++
	}
}

func (p *modelDriver) doNext() {
	e, ok := p.TryNext()
	if ok != (p.m.next < p.m.appended) {
		p.t.Fatalf("next: %v, with %d of %d handed out", ok, p.m.next, p.m.appended)
	}
	if !ok {
		return
	}
	if n := numberOf(p.t, e.Record); n != p.m.next {
		p.t.Fatalf("got record %d; want %d", n, p.m.next)
	}
	p.seqs[p.m.next] = e.Seq
	p.m.inflight = append(p.m.inflight, p.m.next)
	p.m.next++
}

func (p *modelDriver) doAck(pick int) {
	if len(p.m.inflight) == 0 {
		return
	}
	i := pick % len(p.m.inflight)
	p.Ack(p.seqs[p.m.inflight[i]])
	p.m.inflight = slices.Delete(p.m.inflight, i, i+1)
}

func (p *modelDriver) doMaintenance() {
	p.repairAndMaintain()
	if !p.full {
		p.m.pending = nil
	}
}

func (p *modelDriver) doReopen() {
	if p.full {
		return
	}
	p.close()
	p.testQueue = openQueue(p.t, p.cfg)
	p.m.restart(p.m.watermark())
}

// doCrash kills the process. Records below the watermark are not repeated, however long ago the
// last maintenance was. The crash is skipped while records are pending, because they would be lost.
func (p *modelDriver) doCrash() {
	if len(p.m.pending) > 0 {
		return
	}
	p.disk = p.disk.Crash()
	p.disk.Intercept(p.intercept)
	p.cfg.FS = p.disk
	p.testQueue = openQueue(p.t, p.cfg)
	p.m.restart(p.m.watermark())
}

func (p *modelDriver) check() {
	s := p.Stats()
	want := []int64{p.m.countUnacked(), int64(len(p.m.inflight)), int64(min(len(p.m.pending), 1))}
	got := []int64{s.Records, int64(s.InFlight), min(s.MemoryBytes, 1)}
	if p.hasAckedPending() { // the pending records may have been acked by now
		got[2] = want[2]
	}
	if d := cmp.Diff(want, got); d != "" || s.DamagedRecords != 0 || s.SetAside != 0 {
		p.t.Fatalf("records, in flight, in memory (-want +got):\n%s\n%+v", d, s)
	}
}

// hasAckedPending reports whether any pending record was acked.
func (p *modelDriver) hasAckedPending() bool {
	return slices.ContainsFunc(p.m.pending, func(n int) bool { return n < p.m.watermark() })
}

// A Log behaves like its model under random operations.
func TestLogMatchesModel(t *testing.T) {
	for seed := range uint64(scaleRounds(150)) {
		p := &modelDriver{disk: vfs.NewMem(), seqs: map[int]uint64{}}
		p.disk.Intercept(p.intercept)
		p.testQueue = openQueue(t, smallConfig(p.disk))
		r := newRand(seed)
		for range 400 {
			switch k := r.IntN(100); {
			case k < 30:
				p.doAppend(1 + r.IntN(4))
			case k < 60:
				p.doNext()
			case k < 88:
				p.doAck(r.IntN(1 << 20))
			case k < 94:
				p.doMaintenance()
			case k < 96:
				p.full = !p.full
			case k < 98:
				p.doReopen()
			default:
				p.doCrash()
			}
			p.check()
			if t.Failed() {
				t.Fatalf("seed %d", seed)
			}
		}
		p.full = false
		p.doMaintenance()
		p.close()
	}
}
