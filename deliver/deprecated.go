package deliver

import (
	"log/slog"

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
