package kubeevents

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/logs/positions"
)

// saveInterval is how often cursors are saved. After a kill, later events are read again, and
// queues drop the duplicates.
const saveInterval = 2 * time.Second

// openPositions reads the cursors in dir, by namespace; "" stands for all. Without a file of its own
// it reads Alloy's, which has the time of the newest event in microseconds for the path cursor-events
// or cursor-events-NAMESPACE.
func openPositions(disk vfs.FS, dir string) (*positions.Table[cursor], error) {
	return positions.OpenTable(disk, dir, func() (map[string]cursor, error) {
		cursors := map[string]cursor{}
		return cursors, positions.ImportAlloy(disk, dir, func(path, value string) error {
			namespace, ok := strings.CutPrefix(path, "cursor-events")
			isEventsPath := namespace == "" || namespace[0] == '-'
			if !ok || !isEventsPath {
				return nil
			}

			micros, err := strconv.ParseInt(value, 10, 64)
			if err != nil {
				return fmt.Errorf("position %q of %s is not a number", value, path)
			}
			cursors[strings.TrimPrefix(namespace, "-")] = cursor{Time: time.UnixMicro(micros).UTC()}
			return nil
		})
	})
}

// keepReceived records the cursor of another node. After a restart of all nodes this one may be the
// first to serve.
func (s *Source) keepReceived(key owner.Key, state []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.received[key] = maxCursor(s.received[key], decodeCursor(state))
}

// storeReceived records the received cursors for the next save. A reader stores its own.
func (s *Source) storeReceived() {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, namespace := range s.settings.Load().taskNamespaces() {
		if c, ok := s.received[keyOf(namespace)]; ok && s.states[namespace] == nil {
			s.cursors.Put(namespace, maxCursor(findCursor(s.cursors, namespace), c))
		}
	}
	clear(s.received)
}

// findCursor returns the cursor of a namespace, falling back to the cursor for all namespaces.
func findCursor(table *positions.Table[cursor], namespace string) cursor {
	c, ok := table.Get(namespace)
	if !ok {
		c, _ = table.Get("")
	}
	return c
}
