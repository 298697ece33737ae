package roster

import "testing"

func TestAnotherConfigurationIsAnnouncedOnce(t *testing.T) {
	r := newTestRoster("a")
	r.receivePulses(at(0), "a")
	r.Ready(at(0))
	before := r.Self()
	r.drainActions()
	r.SetConfig(at(1), 7)
	if got := r.drainActions(); got != "announce, tell a" {
		t.Error(got)
	}
	if s := r.Self(); s.Config != 7 || s.Seq != before.Seq+1 || !s.From.Equal(before.From) {
		t.Errorf("%+v", s)
	}
	r.SetConfig(at(2), 7)
	if got := r.drainActions(); got != "" {
		t.Error(got)
	}
}
