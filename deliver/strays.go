package deliver

import (
	"log/slog"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/queue"
	"github.com/divvy-collector/divvy/vfs"
)

// An orphanedQueue is a log that no endpoint uses: its URL was changed, or it was taken out
// of the configuration.
type orphanedQueue struct {
	dir   string
	items int64 // that were never delivered
}

// findOrphanedQueues returns the logs below root that still hold something and are not in
// used. Logs that are in use by somebody else, or that cannot be read, are left
// out.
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
		// Nothing was taken out, so there is nothing that closing could lose.
		_ = q.Close()
	}
	return list
}

// TellOfStrays warns of items below root that nobody will deliver as things are.
// used are the places that endpoints have.
func TellOfStrays(disk vfs.FS, root string, used []Place, log *slog.Logger, items string) {
	dirs := make([]string, len(used))
	for i, p := range used {
		dirs[i] = p.Dir(root)
	}
	for _, s := range findOrphanedQueues(disk, root, dirs) {
		log.Warn(items+" wait on disk for an endpoint whose url or name was changed, or that was removed; "+
			"write this name in the endpoint that is to get them, or delete the directory",
			"name", s.endpointName(), "dir", s.dir, items, s.items)
	}
}

// endpointName is that of an endpoint that has the log.
func (s orphanedQueue) endpointName() string {
	name := strings.TrimSuffix(path.Base(s.dir), sideQueueSuffix)
	if plain, err := url.PathUnescape(name); err == nil {
		return plain
	}
	return name
}
