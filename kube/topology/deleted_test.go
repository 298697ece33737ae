package topology

import (
	"testing"
	"time"
)

func TestDeletionEndsWhenTheHostReturnsOrExpires(t *testing.T) {
	now := time.Now()
	hosts := map[string]string{"h": ""}
	deleted := deletions{}.follow(hosts, nil, now)

	f := func(got deletions, want int) {
		t.Helper()
		if len(got) != want {
			t.Errorf("got %v; want %d", got, want)
		}
	}
	f(deleted.follow(nil, nil, now.Add(time.Hour)), 1)
	f(deleted.follow(nil, nil, now.Add(3*time.Hour)), 0)
	f(deleted.follow(nil, hosts, now), 0)
}
