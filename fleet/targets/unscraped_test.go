package targets

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestComponentsAreAwaitedUntilTheyScrapeAfterAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		list := []status.Target{
			{Component: "fast", Key: 1, Interval: 10 * time.Second, Health: status.Up, At: time.Now()},
			{Component: "hourly", Key: 2, Interval: time.Hour, Health: status.Up, At: time.Now()},
		}
		local := NewLocal(Config{Self: "a", View: cell.New(owner.View{}), List: func() []status.Target { return slices.Clone(list) }})

		time.Sleep(time.Second)
		changed := time.Now()
		f := func(wait time.Duration, want string) {
			t.Helper()
			time.Sleep(wait)
			n := fleet.Node{Config: fleet.Configuration{Changed: changed}}
			local.AddTo(&n)
			if got := strings.Join(n.Awaited, " "); got != want {
				t.Errorf("after %s: got %q, want %q", time.Since(changed), got, want)
			}
		}

		f(5*time.Second, "fast hourly")
		list[0].At = time.Now()
		f(time.Second, "hourly")

		// A target that appears much later is no part of the change.
		list = append(list, status.Target{Component: "fast", Key: 3, Interval: 10 * time.Second})
		f(30*time.Minute, "hourly")
		list[1].At = time.Now()
		f(time.Second, "")

		changed = time.Now()
		f(time.Second, "fast hourly")
	})
}

func TestAHostWhoseAgentStartsIsNoProblem(t *testing.T) {
	down := []fleet.DownGroup{{Job: "agent", Err: condition.NoAgent, Count: 1}}
	if got := judgeNode(fleet.Node{Name: "a", Down: down}); len(got) > 0 {
		t.Errorf("got %+v", got)
	}
}
