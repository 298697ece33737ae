package roster

import "time"

// SetConfig sets the hash of the running configuration and announces it. From and Until do not
// change.
func (r *Roster) SetConfig(now time.Time, hash uint64) {
	if r.self.Config == hash {
		return
	}
	r.self.Config = hash
	r.announceChange(now)
}

// announceChange announces a change that does not affect the window.
func (r *Roster) announceChange(now time.Time) {
	switch r.stage {
	case Left:
	case Displaced:
		r.self.Seq++ // not gossiped: the gossip identifies nodes by name, and another process has this name
		r.resendUnacked(now)
	default:
		r.announce(now)
	}
}
