package deliver

import (
	"log/slog"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// An orphanedQueue is a queue whose endpoint has changed its URL or was removed from the
// configuration.
type orphanedQueue struct {
	dir   string
	items int64 // undelivered items
}

// findOrphanedQueues returns the non-empty queues below root that are not in used. It skips locked
// and unreadable queues.
func findOrphanedQueues(disk vfs.FS, root string, used []string) []orphanedQueue {
	entries, err := os.ReadDir(root)
	if err != nil {
		return nil
	}

	var list []orphanedQueue
	for _, entry := range entries {
		dir := path.Join(root, entry.Name())
		name := strings.TrimSuffix(dir, sideQueueSuffix)
		if !entry.IsDir() || slices.Contains(used, name) || strings.Contains(path.Base(name), ".") {
			continue
		}

		q, err := queue.Open(queue.Config{FS: disk, Dir: dir})
		if err != nil {
			continue
		}
		if n := q.Stats().Items; n > 0 {
			list = append(list, orphanedQueue{dir: dir, items: n})
		}

		// The queue is unchanged, so a failed Close loses no data.
		_ = q.Close()
	}
	return list
}

// WarnOrphanedQueues logs a warning for each non-empty queue below root that belongs to none of the
// endpoints in used.
func WarnOrphanedQueues(disk vfs.FS, root string, used []Place, log *slog.Logger, items string) {
	dirs := make([]string, len(used))
	for i, p := range used {
		dirs[i] = p.Dir(root)
	}

	for _, s := range findOrphanedQueues(disk, root, dirs) {
		log.Warn(items+" wait on disk for an endpoint whose url or name was changed, or that was removed; "+
			"set this name on the endpoint that should send them, or delete the directory",
			"name", s.endpointName(), "dir", s.dir, items, s.items)
	}
}

// endpointName returns the name that an endpoint needs to adopt the queue.
func (q orphanedQueue) endpointName() string {
	name := strings.TrimSuffix(path.Base(q.dir), sideQueueSuffix)
	if plain, err := url.PathUnescape(name); err == nil {
		return plain
	}
	return name
}
