package queue

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/base/vfs"
)

// model is a reference implementation of Queue on slices of record numbers.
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
	m.next = from
	m.inflight = nil
	m.pending = nil
}

// A modelDriver applies the same operations to a Queue and its model.
type modelDriver struct {
	testQueue
	m    model
	disk *vfs.Mem
	seqs map[int]uint64
	full bool // segment writes fail
}

// intercept fails segment writes, but not cursor writes.
func (m *modelDriver) intercept(op vfs.Op) error {
	if m.full && (op.Kind == vfs.Write || op.Kind == vfs.Create) && strings.HasSuffix(op.Name, liveSuffix) {
		return syscall.ENOSPC
	}
	return nil
}

func (m *modelDriver) doAppend(n int) {
	err := m.Append(makeRecords(m.m.appended, n)...)
	if err != nil {
		if !m.full && len(m.m.pending) == 0 {
			m.t.Fatal(err)
		}
		return
	}
	for range n {
		if m.full || len(m.m.pending) > 0 {
			m.m.pending = append(m.m.pending, m.m.appended)
		}
		m.m.appended++
	}
}

func (m *modelDriver) doNext() {
	e, ok := m.TryNext()
	if ok != (m.m.next < m.m.appended) {
		m.t.Fatalf("next: %v, with %d of %d handed out", ok, m.m.next, m.m.appended)
	}
	if !ok {
		return
	}
	if n := numberOf(m.t, e.Record); n != m.m.next {
		m.t.Fatalf("got record %d; want %d", n, m.m.next)
	}
	m.seqs[m.m.next] = e.Seq
	m.m.inflight = append(m.m.inflight, m.m.next)
	m.m.next++
}

func (m *modelDriver) doAck(pick int) {
	if len(m.m.inflight) == 0 {
		return
	}
	i := pick % len(m.m.inflight)
	m.Ack(m.seqs[m.m.inflight[i]])
	m.m.inflight = slices.Delete(m.m.inflight, i, i+1)
}

func (m *modelDriver) doMaintenance() {
	m.repairAndMaintain()
	if !m.full {
		m.m.pending = nil
	}
}

func (m *modelDriver) doReopen() {
	if m.full {
		return
	}
	m.close()
	m.testQueue = openQueue(m.t, m.cfg)
	m.m.restart(m.m.watermark())
}

// doCrash kills the process. Records below the watermark are not repeated, however long ago the
// last maintenance was. The crash is skipped while records are pending, because they would be lost.
func (m *modelDriver) doCrash() {
	if len(m.m.pending) > 0 {
		return
	}
	m.disk = m.disk.Crash()
	m.disk.Intercept(m.intercept)
	m.cfg.FS = m.disk
	m.testQueue = openQueue(m.t, m.cfg)
	m.m.restart(m.m.watermark())
}

func (m *modelDriver) check() {
	s := m.Stats()
	want := []int64{m.m.countUnacked(), int64(len(m.m.inflight)), int64(min(len(m.m.pending), 1))}
	got := []int64{s.Records, int64(s.InFlight), min(s.MemoryBytes, 1)}
	if m.hasAckedPending() { // the pending records may have been acked by now
		got[2] = want[2]
	}
	if d := cmp.Diff(want, got); d != "" || s.DamagedRecords != 0 || s.SetAside != 0 {
		m.t.Fatalf("records, in flight, in memory (-want +got):\n%s\n%+v", d, s)
	}
}

// hasAckedPending reports whether any pending record was acked.
func (m *modelDriver) hasAckedPending() bool {
	return slices.ContainsFunc(m.m.pending, func(n int) bool { return n < m.m.watermark() })
}

// A Queue behaves like its model under random operations.
func TestLogMatchesModel(t *testing.T) {
	for seed := range uint64(scaleRounds(t, 150)) {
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
