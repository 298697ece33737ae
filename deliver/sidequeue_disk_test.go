package deliver

import (
	"log/slog"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/queue"
	"github.com/divvy-collector/divvy/vfs"
)

// A paddedSignal has records of one series, with one piece of 320 bytes for each millisecond.
type paddedSignal struct{ Signal }

func (paddedSignal) Join(p []Piece) queue.Record {
	return queue.Record{
		Items:   uint32(len(p)),
		MinTime: p[0].Time,
		MaxTime: p[len(p)-1].Time,
		Payload: make([]byte, 320*len(p)),
	}
}

func (paddedSignal) Cut(recs []queue.Record) ([]Piece, error) {
	return listPieces(recs[0].MinTime, recs[0].MaxTime+1), nil
}

func listPieces(from, to int64) (p []Piece) {
	for at := from; at < to; at++ {
		p = append(p, Piece{Series: 1, Time: at})
	}
	return p
}

// fillSideQueue returns a side queue that is more than half full, with the times from 0 to 110,000.
func fillSideQueue(t *testing.T) *sideQueue {
	cfg := Config{Place: Place{URL: "http://a"}, Root: "log", FS: vfs.NewMem(), Log: slog.New(slog.DiscardHandler)}
	sq := New(cfg, paddedSignal{}, Settings{}).side
	t.Cleanup(func() { _ = sq.close() })

	for from := int64(0); from < 110_000; from += 2000 {
		sq.addSeries(listPieces(from, from+2000), &search{})
	}
	sq.fillBuffer()
	return sq
}

func TestCompactionKeepsTheOldestPiecesFirst(t *testing.T) {
	sq := fillSideQueue(t)

	sq.compactQueue(time.Now())
	sq.fillBuffer()

	for i, p := range sq.buffer.listAll() {
		if p.Time != int64(i) {
			t.Fatalf("piece %d of the buffer has the time %d", i, p.Time)
		}
	}
}

func TestCompactionFreesSettledRecordsBehindAWaitingOne(t *testing.T) {
	sq := fillSideQueue(t)
	log := sq.queue.Load()
	for range 3 {
		all := sq.buffer.listAll()
		sq.buffer = pieceBuffer{}
		sq.buffer.add(all[:2000])
		log.Ack(listSettledRecords(all[2000:], nil)...)
		sq.fillBuffer()
	}
	end := log.End()

	sq.compactQueue(time.Now())
	sq.fillBuffer()

	waiting := sq.buffer.listAll()
	if len(waiting) != 2000 || waiting[0].seq < end {
		t.Errorf("%d pieces wait, from record %d on; want 2000, from %d on", len(waiting), waiting[0].seq, end)
	}
}
