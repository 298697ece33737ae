package logsource

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs"
)

func TestOnlyUnusedStreamsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pool StreamTables
		table := pool.Take()
		find := func(key, app string) *logs.Stream {
			return table.Find([]byte(key), func() FoundStream { return FoundStream{Stream: table.Stream(labels.FromStrings("app", app))} }).Stream
		}

		first := find("pid 1", "active")
		for i := range 100 {
			time.Sleep(time.Minute)
			find("pid 1", "active")
			find(fmt.Sprint(i), fmt.Sprint(i))
		}
		if find("pid 2", "active") != first {
			t.Error("equal labels have two streams")
		}
		if n := table.known.Len(); n > 25 {
			t.Errorf("got %d entries; want only those of ten minutes", n)
		}

		pool.Give(table)
		time.Sleep(11 * time.Minute)
		if n := pool.Take().known.Len(); n != 0 {
			t.Errorf("an idle table has %d entries", n)
		}
	})
}
