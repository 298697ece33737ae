package fleetcmd

import (
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/try/plan"
)

func TestEmptyQueueIsNotLeftBehind(t *testing.T) {
	var b strings.Builder
	showOrphans(printer{w: &b}, []plan.Orphan{
		{Component: "a", URL: "U", Unit: "lines", Remedy: "name it", IsUncertain: true},
		{Component: "b", URL: "V", Unit: "lines", Remedy: "name it", Items: 7},
	})

	const want = `
Queues left behind: 1
  ! b has 7 lines for V; name it
  The queue of a for U is empty. In case it fills before the change: name it
`
	if b.String() != want {
		t.Errorf("got %q; want %q", b.String(), want)
	}
}
