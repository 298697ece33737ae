package deliver

import (
	"log/slog"
	"time"

	"github.com/divvy-collector/divvy/queue"
	"github.com/divvy-collector/divvy/vfs"
)

// TellOfStrays is the former name of WarnOrphanedQueues.
//
// Deprecated: Use [WarnOrphanedQueues].
func TellOfStrays(disk vfs.FS, root string, used []Place, log *slog.Logger, items string) {
	WarnOrphanedQueues(disk, root, used, log, items)
}

// Apart returns zeros.
//
// Deprecated: An Endpoint has no side queue; see [Router].
func (e *Endpoint) Apart() queue.Stats { return queue.Stats{} }

// Trouble returns the reason why the endpoint is unhealthy, or "", and the start of that state.
//
// Deprecated: use [Endpoint.Health].
func (e *Endpoint) Trouble() (reason string, since time.Time) {
	since, err := e.Health()
	if err != nil {
		return err.Error(), since
	}
	return "", since
}
