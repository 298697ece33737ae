package roster

import (
	"math/rand/v2"
	"slices"
	"time"
)

const (
	askEvery    = time.Second            // between two rounds of questions about a doubted life
	askPatience = 600 * time.Millisecond // how long an answer may take
	maxAsked    = 3                      // peers that are asked in one round
	lateTick    = 750 * time.Millisecond // a Tick this late says that it is we who are slow
)

// Heard says that a life gave a proof of itself: it answered a ping or sent
// something.
func (r *Roster) Heard(now time.Time, name string, instance Instance) {
	if l := r.life(name, instance); l != nil {
		r.heardFrom(l, now)
	}
}

func (r *Roster) heardFrom(l *life, now time.Time) {
	l.heard, l.doubt = now, doubt{}
}

// listen doubts watched lives that have been silent for too long. If our own
// ticks are late it is us who did not listen, and they get another chance.
func (r *Roster) listen(now time.Time) {
	slow := !r.ticked.IsZero() && now.Sub(r.ticked) > lateTick
	if r.ticked = now; slow {
		r.lateAt = now
	}
	for _, l := range r.watched {
		switch {
		case l.departed(now):
		case slow:
			l.heard = later(l.heard, now)
		case l.doubt.since.IsZero() && r.isSilent(now, l):
			l.doubt.since = now
		}
	}
	r.detectSilence(now)
}

// Doubt says that a life seems dead: its lifeline broke and was refused. It is
// believed when another peer cannot reach it either, or when there is no other
// peer.
func (r *Roster) Doubt(now time.Time, name string, instance Instance) {
	l := r.life(name, instance)
	if l == nil || l.departed(now) || !l.doubt.since.IsZero() {
		return
	}
	l.doubt.since = now
	r.pursue(now, l)
}

// GivenUp says that the gossip holds a life for dead. That counts as a doubt
// unless our own lifeline knows better.
func (r *Roster) GivenUp(now time.Time, name string, instance Instance) {
	if l := r.life(name, instance); l != nil && !r.hears(l, now) {
		r.Doubt(now, name, instance)
	}
}

// Answered says what a peer found when it tried to reach a doubted life. While
// any peer vouches for it, it is alive.
func (r *Roster) Answered(now time.Time, name string, instance Instance, reachable bool) {
	l := r.life(name, instance)
	if l == nil || l.Down || l.doubt.since.IsZero() {
		return
	}
	if reachable {
		l.doubt.vouched, l.doubt.denied = now, false
		if l.watched.IsZero() && len(r.alive(now)) > maxSmallPeers {
			l.doubt = doubt{} // no pulse will end the suspicion, and the peer has other watchers
		}
		return
	}
	l.doubt.unreached++
	r.pursue(now, l)
}

// pursueDoubts asks again about lives that are still doubted, and believes
// what nobody speaks against.
func (r *Roster) pursueDoubts(now time.Time) {
	for _, l := range r.lives {
		if !l.doubt.since.IsZero() && !l.departed(now) {
			r.pursue(now, l)
		}
	}
}

// pursue settles the doubt about l, or asks peers. With nobody to ask, the
// doubt is enough.
func (r *Roster) pursue(now time.Time, l *life) {
	d := &l.doubt
	vouched := !d.vouched.IsZero() && !d.vouched.Before(d.asked)
	denied := !vouched && d.unreached > 0 && (d.unreached >= d.asking || now.Sub(d.asked) >= askPatience)
	apart := d.vouched.Sub(d.since) > askEvery+askPatience
	switch {
	case d.asked.IsZero():
	case denied && r.ignorant(now, l):
		return
	case denied && apart && !d.denied:
		d.denied = true // one lost message must not end what has lived on without us: ask again at once
	case denied:
		r.markDown(now, l)
		return
	case now.Sub(d.asked) < askEvery:
		return
	}
	witnesses := r.selectWitnesses(now, l)
	if len(witnesses) == 0 {
		r.contact.isolatedAt = now
		r.markDown(now, l)
		return
	}
	d.asked, d.asking, d.unreached = now, len(witnesses), 0
	for _, w := range witnesses {
		r.do(Action{Do: Ask, Peer: w.Name, Addr: w.Addr, Suspect: l.Name, Instance: l.Instance})
	}
}

// ignorance is how long after having met a life others are left to date its
// death, if they can.
const ignorance = 5 * time.Second

// ignorant reports whether we have no proof of that life of our own, and just
// met it, so that somebody else can date its death better.
func (r *Roster) ignorant(now time.Time, l *life) bool {
	return l.proof.Equal(l.Instance.Started()) && now.Sub(l.met) < ignorance &&
		slices.ContainsFunc(r.lives, func(o *life) bool { return o.Name != l.Name && !o.departed(now) })
}

// selectWitnesses returns the peers to ask about l: living peers that are not suspected, the most
// recently heard first. After a round without a response, only peers that were heard since the
// suspicion began qualify.
func (r *Roster) selectWitnesses(now time.Time, l *life) []*life {
	list := r.alive(now)
	isLarge := len(list) > maxSmallPeers
	list = slices.DeleteFunc(list, func(w *life) bool {
		silent := !l.doubt.asked.IsZero() && w.heard.Before(l.doubt.since) && now.Sub(l.doubt.since) > askEvery+askPatience
		return w == l || !w.doubt.since.IsZero() || silent
	})
	slices.SortStableFunc(list, func(a, b *life) int { return b.heard.Compare(a.heard) })
	if isLarge {
		// An old message says little about a peer, and the watched peers may have failed together.
		// Each suspect and round therefore gets a different sample of the other peers.
		if i := slices.IndexFunc(list, func(w *life) bool { return now.Sub(w.heard) >= r.cfg.Silence/2 }); i >= 0 && i < maxAsked {
			shufflePeers(list[i:], l.hash+uint64(now.UnixMilli()))
		}
	}
	return list[:min(len(list), maxAsked)]
}

// shufflePeers puts peers into a pseudo-random order that depends only on the seed.
func shufflePeers(peers []*life, seed uint64) {
	rand.New(rand.NewPCG(seed, 0)).Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
}

// Hears reports whether we have just had a proof of that life, so that we can
// vouch for it.
func (r *Roster) Hears(now time.Time, name string, instance Instance) bool {
	l := r.life(name, instance)
	return l != nil && !l.Down && r.hears(l, now)
}
