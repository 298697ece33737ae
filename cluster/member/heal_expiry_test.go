package member

import (
	"fmt"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
)

func TestSavedPeersExpire(t *testing.T) {
	now := time.Unix(1e9, 0)
	saved := map[string]string{"renamed": "a:1"}
	missing := missingPeers{}
	round := func(after time.Duration, living ...roster.Entry) {
		now = now.Add(after)
		living = append(living, roster.Entry{Name: "a", Addr: "a:1"})
		addPeers(saved, living)
		missing.expire(saved, living, now)
	}

	round(0)
	if len(saved) != 1 {
		t.Errorf("one address has several names: %v", saved)
	}

	for i := range 100 {
		round(time.Minute, roster.Entry{Name: fmt.Sprint(i), Addr: fmt.Sprint("b:", i)})
	}
	round(time.Minute)
	round(time.Hour)
	if len(saved) != 1+maxSavedPeers || saved["99"] == "" || saved["0"] != "" {
		t.Errorf("got %v; want the latest peers", saved)
	}

	round(maxPeerAbsence)
	if len(saved) != 1 || len(missing) != 0 {
		t.Errorf("got %v and %v after a day", saved, missing)
	}
}
