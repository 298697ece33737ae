package member

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/divvy-collector/divvy/cluster/member/alloystate"
)

// A modelOutbox is a naive outbox. It keeps all statements, and sends the latest of each node until
// that was sent often enough.
type modelOutbox struct{ history []modelStatement }

type modelStatement struct {
	alloystate.Statement
	sent, order int
	isDone      bool
}

func (o *modelOutbox) put(st alloystate.Statement) {
	for i, s := range o.history {
		if s.Node == st.Node && !s.isDone {
			if s.Time > st.Time {
				return
			}
			o.history[i].isDone = true
		}
	}
	o.history = append(o.history, modelStatement{Statement: st, order: len(o.history)})
}

func (o *modelOutbox) nextBatch(overhead, limit, nodes int) (list [][]byte) {
	var waiting []int
	for i, s := range o.history {
		if !s.isDone {
			waiting = append(waiting, i)
		}
	}
	slices.SortFunc(waiting, func(a, b int) int {
		x, y := o.history[a], o.history[b]
		return cmp.Or(cmp.Compare(x.sent, y.sent), cmp.Compare(x.order, y.order))
	})
	for _, i := range waiting {
		s := &o.history[i]
		b := s.Encode()
		if overhead+len(b) > limit {
			continue
		}
		limit -= overhead + len(b)
		list = append(list, b)
		s.sent++
	}
	for i, s := range o.history {
		if s.sent >= retransmits*int(math.Ceil(math.Log10(float64(nodes+1)))) {
			o.history[i].isDone = true
		}
	}
	return list
}

// Messages that were sent equally often may come in a different order.
func TestOutboxMatchesModel(t *testing.T) {
	for seed := range uint64(200) {
		rnd := rand.New(rand.NewPCG(seed, 8))
		var o outbox
		var model modelOutbox
		nodes := 1 + rnd.IntN(200)
		for range 200 {
			if rnd.IntN(3) == 0 {
				st := alloystate.Statement{Node: fmt.Sprint("n", rnd.IntN(6)), State: alloystate.State(rnd.IntN(3)), Time: alloystate.Time(rnd.IntN(20))}
				o.put(st)
				model.put(st)
				continue
			}
			// Room for all, so that the order among equals does not matter.
			got, want := o.nextBatch(2, 10_000, nodes), model.nextBatch(2, 10_000, nodes)
			slices.SortFunc(got, bytes.Compare)
			slices.SortFunc(want, bytes.Compare)
			if !slices.EqualFunc(got, want, bytes.Equal) {
				t.Fatalf("seed %d: sent %q, the model %q", seed, got, want)
			}
		}
	}
}

// Statements that do not fit are sent in later packets.
func TestOutboxKeepsToTheLimit(t *testing.T) {
	var o outbox
	for i := range 40 {
		o.put(alloystate.Statement{Node: fmt.Sprintf("node-%02d", i), State: alloystate.Participant, Time: 1})
	}
	sent := map[string]int{}
	for range 40 * retransmits {
		list := o.nextBatch(3, 200, 9)
		size := 0
		for _, b := range list {
			size += 3 + len(b)
			sent[string(b)]++
		}
		if size > 200 {
			t.Fatalf("%d bytes at once", size)
		}
	}
	if len(sent) != 40 || len(o.waiting) > 0 {
		t.Errorf("%d of 40 statements were sent, %d wait", len(sent), len(o.waiting))
	}
	for b, n := range sent {
		if n != retransmits {
			t.Errorf("%q was sent %d times", b, n)
		}
	}
}
