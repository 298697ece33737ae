package once

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/handover"
	"github.com/divvy-collector/divvy/fleet/handover/post"
	"github.com/divvy-collector/divvy/fleet/owner"
)

const (
	// patience is how long a task waits for what its former owner says.
	patience = 5 * time.Second

	// spreadEvery is how often states that have changed are sent to heirs.
	spreadEvery = 2 * time.Second

	// unsure is how long after a date it is settled what every node makes of it.
	unsure = time.Second

	// horizon is how far ahead dates are looked for.
	horizon = 24 * time.Hour
)

// An Act is what an Agenda wants done.
type Act struct {
	Do    Deed
	Key   owner.Key
	Since time.Time     // Begin, End: since when the task is its owner's; zero: nobody knows
	State []byte        // Begin: what others have left; nil: nothing
	Peer  string        // End: whose it is now; "": nobody's. Tell: to whom
	Word  handover.Word // Tell
}

// A Deed is a kind of Act.
type Deed uint8

// Deeds.
const (
	Begin Deed = iota // do the task
	End               // stop, and then call Ended
	Tell              // send Word to Peer
)

// An Agenda is one node's part in who does which task, and when. It reads no clock and
// starts nothing. One goroutine may use it at a time.
type Agenda struct {
	self   string
	peers  post.Peers
	view   owner.View
	now    time.Time // of the last Turn
	spread time.Time // when copies are sent next; zero: all heirs have them
	tasks  map[owner.Key]*task
	acts   []Act // that were not returned yet
}

// A task is what a node knows of one.
type task struct {
	key     owner.Key
	custody handover.Custody[[]byte]
	ours    bool
	since   time.Time // of the present owner
	removed bool      // it is on the list no more, but has not ended yet

	runs   bool          // it was begun, and has not ended
	begins bool          // it is to be begun when it has ended
	term   handover.Term // in which it was begun
	wait   time.Time     // until when it waits for its former owner
	ahead  time.Time     // slot for which something came that is not settled yet; zero: none
	hops   int           // of what came

	copy []byte // what an heir goes on from
	heir string // who has copy; "": nobody
}

// NewAgenda returns the agenda of the node called self, without tasks. reaches says
// whether words to a node may arrive.
func NewAgenda(self string, reaches func(node string) bool) *Agenda {
	return &Agenda{self: self, peers: post.Peers{Reaches: reaches}, tasks: map[owner.Key]*task{}}
}

// Set replaces the list of tasks. Those that are new are looked at by the next Turn.
func (a *Agenda) Set(keys []owner.Key) []Act {
	for key, t := range a.tasks {
		t.removed = !slices.Contains(keys, key)
		if !t.removed {
			continue
		}
		if t.ours {
			a.lose(t, "")
		}
		a.clean(t)
	}
	for _, key := range keys {
		if a.tasks[key] == nil {
			a.tasks[key] = &task{key: key, custody: handover.Custody[[]byte]{AtLeastOnce: true}}
		}
	}
	return a.take()
}

// clean forgets a task that is not on the list, once it has ended.
func (a *Agenda) clean(t *task) {
	if t.removed && !t.runs {
		delete(a.tasks, t.key)
	}
}

// take returns what is to be done.
func (a *Agenda) take() []Act {
	acts := a.acts
	a.acts = nil
	return acts
}

// Turn looks whose the tasks are, now and by this view. If that is another one than in
// the Turn before, or tasks were Set, changed says so.
func (a *Agenda) Turn(now time.Time, view owner.View, changed bool) []Act {
	changed = changed || len(view.Dates(a.now, now)) > 0
	a.now, a.view, a.peers = now, view, post.Peers{Reaches: a.peers.Reaches}
	spreads := !a.spread.IsZero() && !now.Before(a.spread)
	if spreads {
		a.spread = time.Time{}
	}
	if changed && a.spread.IsZero() { // there may be other heirs
		a.spread = now.Add(spreadEvery)
	}
	for _, key := range slices.Sorted(maps.Keys(a.tasks)) {
		t := a.tasks[key]
		if t.removed {
			continue
		}
		if changed {
			a.look(t)
		}
		if a.attend(t); spreads {
			a.inform(t)
		}
	}
	return a.take()
}

// look finds out whose t is.
func (a *Agenda) look(t *task) {
	m, ok := a.view.Owner(t.key, a.now)
	ours := ok && m.Name == a.self && !m.Peer
	if !ours && !t.ours {
		return
	}
	since, former := a.view.Reign(t.key, a.now)
	switch {
	case !ours:
		t.since = since
		a.lose(t, m.Name)
		return
	case t.ours && !since.After(t.since):
		return
	case t.ours: // another one had it for a moment
		a.lose(t, "")
	}
	t.ours, t.since, t.ahead = true, since, time.Time{}
	if former.Name == a.self {
		former.Name = "" // a life before this one
	}
	a.follow(t, t.custody.Due(a.slot(since), a.reached(former.Name)))
}

// slot returns an instant that both sides of a move name, if there is one.
func (a *Agenda) slot(since time.Time) time.Time {
	if since.IsZero() {
		return a.now
	}
	return since
}

// reached returns a node's name, or "" if words to it cannot arrive.
func (a *Agenda) reached(node string) string {
	if node == a.self {
		return ""
	}
	return a.peers.Reached(node)
}

// lose gives up a task, or what came for one that is not ours.
func (a *Agenda) lose(t *task, heir string) {
	t.ours, t.begins, t.ahead = false, false, time.Time{}
	a.follow(t, t.custody.Lose(a.slot(t.since), a.reached(heir), false))
}

// follow does what a custody wants.
func (a *Agenda) follow(t *task, s handover.Step[[]byte]) {
	switch s.Do {
	case handover.Serve, handover.Start:
		a.begin(t)
	case handover.Wait:
		t.wait = a.now.Add(patience)
	case handover.Finish:
		if t.runs {
			a.acts = append(a.acts, Act{Do: End, Key: t.key, Since: t.since, Peer: s.Peer})
		} else {
			a.follow(t, t.custody.Finished())
		}
	case handover.Send:
		peer, slot := s.Peer, s.At
		for _, at := range []time.Time{a.now, a.now.Add(unsure)} { // it may have moved on, or do so before the word arrives
			if m, _ := a.view.Owner(t.key, at); m.Name != peer && a.reached(m.Name) != "" {
				peer = m.Name
				slot, _ = a.view.Reign(t.key, at)
			}
		}
		a.tell(t, peer, handover.Word{Kind: handover.Given, Slot: slot, State: s.State, Hops: t.hops})
		t.hops = 0
	case handover.Spread:
		a.tell(t, s.Peer, handover.Word{Kind: handover.Copied, Slot: s.At, State: s.State})
	}
}

// tell has a word about t sent.
func (a *Agenda) tell(t *task, peer string, w handover.Word) {
	w.Key = t.key
	a.acts = append(a.acts, Act{Do: Tell, Key: t.key, Peer: peer, Word: w})
}

// begin begins a task, or waits until it has ended here.
func (a *Agenda) begin(t *task) {
	if t.runs {
		t.begins = true
		return
	}
	t.term = t.custody.Term()
	state, _ := t.custody.Take(t.term)
	t.runs, t.begins, t.copy, t.heir = true, false, state, ""
	a.acts = append(a.acts, Act{Do: Begin, Key: t.key, Since: t.since, State: state})
}

// Ended says that a task has stopped, and what there is to go on from.
func (a *Agenda) Ended(key owner.Key, state []byte) []Act {
	t := a.tasks[key]
	if t == nil || !t.runs {
		return nil
	}
	t.runs = false
	t.custody.Put(t.term, state)
	if t.begins {
		a.begin(t)
	} else {
		a.follow(t, t.custody.Finished())
	}
	a.clean(t)
	return a.take()
}

// Copy notes what an heir could go on from if this node died now. It returns true if
// Next has changed.
func (a *Agenda) Copy(key owner.Key, state []byte) bool {
	t := a.tasks[key]
	if t == nil || !t.runs || bytes.Equal(t.copy, state) {
		return false
	}
	t.copy, t.heir = state, ""
	if !a.spread.IsZero() {
		return false
	}
	a.spread = a.now.Add(spreadEvery)
	return true
}

// inform sends what t's heir would go on from to it, unless it knows.
func (a *Agenda) inform(t *task) {
	if !t.runs || t.copy == nil {
		return
	}
	m, _ := a.view.Heir(t.key, a.now)
	if heir := a.reached(m.Name); heir != "" && heir != t.heir {
		t.heir = heir
		a.tell(t, heir, handover.Word{Kind: handover.Copied, Slot: a.now, State: t.copy})
	}
}

// attend does for t what is due without a change of owners.
func (a *Agenda) attend(t *task) {
	waits := t.custody.Stage() == handover.Waiting
	switch {
	case waits && (!a.now.Before(t.wait) || a.reached(t.custody.Former()) == ""):
		a.follow(t, t.custody.Expire())
	case !t.ours && !t.ahead.IsZero() && a.now.Sub(t.ahead) >= unsure:
		m, _ := a.view.Owner(t.key, a.now)
		a.lose(t, m.Name)
	}
}

// Told takes a word from another node.
func (a *Agenda) Told(w handover.Word) []Act {
	t := a.tasks[w.Key]
	if t == nil || t.removed {
		return nil
	}
	switch w.Kind {
	case handover.Copied:
		t.custody.Copy(w.Slot, bytes.Clone(w.State))
	case handover.Given:
		s := t.custody.Receive(w.Slot, bytes.Clone(w.State))
		if s.Do == handover.Keep && w.Hops < handover.MaxHops {
			t.hops, t.ahead = w.Hops+1, a.now
			if w.Slot.After(a.now) {
				t.ahead = w.Slot
			}
		}
		a.follow(t, s)
	}
	return a.take()
}

// Ours reports whether a task was this node's at the last Turn.
func (a *Agenda) Ours(key owner.Key) bool { return a.tasks[key] != nil && a.tasks[key].ours }

// Next returns when there is something to do, if nothing happens before.
func (a *Agenda) Next() (at time.Time, ok bool) {
	consider := func(t time.Time) {
		if !ok || t.Before(at) {
			at, ok = t, true
		}
	}
	if dates := a.view.Dates(a.now, a.now.Add(horizon)); len(dates) > 0 {
		consider(dates[0])
	}
	if !a.spread.IsZero() {
		consider(a.spread)
	}
	for _, t := range a.tasks {
		switch {
		case t.custody.Stage() == handover.Waiting:
			consider(t.wait)
		case !t.ours && !t.ahead.IsZero():
			consider(t.ahead.Add(unsure))
		}
	}
	return at, ok
}

// Close gives up all tasks: to those who have them next, if that is known.
func (a *Agenda) Close(now time.Time) []Act {
	a.now = now
	dates := a.view.Dates(now, now.Add(horizon))
	for _, key := range slices.Sorted(maps.Keys(a.tasks)) {
		t := a.tasks[key]
		heir, since := "", now
		for _, date := range append([]time.Time{now}, dates...) {
			if m, ok := a.view.Owner(key, date); ok && (m.Name != a.self || m.Peer) {
				heir, since = m.Name, date
				break
			}
		}
		if t.ours || !t.ahead.IsZero() {
			t.since = since
			a.lose(t, heir)
		}
	}
	return a.take()
}
