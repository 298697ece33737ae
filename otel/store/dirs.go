package store

import (
	"fmt"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
)

// Directories of the queues that are not named after their signal.
const (
	metricsDir    = "otlp"
	quarantineDir = "failing" // of versions up to 0.4.0; it is only drained
)

// selectDir returns the directory of the queue for a signal and an origin.
func selectDir(signal wire.Signal, o otel.Origin) string {
	switch {
	case o != "" && signal != wire.Metrics:
		return signal.String() + "-0"
	case o != "":
		return fmt.Sprintf("%s-%d", signal, findBucket(o))
	case signal == wire.Metrics:
		return metricsDir
	}
	return signal.String()
}

// parseDirSignal returns the signal of a result of selectDir, or 0 for other directories.
func parseDirSignal(dir string) wire.Signal {
	for _, signal := range wire.Signals {
		if dir == selectDir(signal, "") || strings.HasPrefix(dir, signal.String()+"-") {
			return signal
		}
	}
	return 0
}

// listDirs returns all directories that a Store may have.
func listDirs() []string {
	list := []string{quarantineDir}
	for _, signal := range wire.Signals {
		list = append(list, selectDir(signal, ""))
		for bucket := range buckets {
			list = append(list, fmt.Sprintf("%s-%d", signal, bucket))
		}
	}
	return list
}

// buckets is the number of queues over which older versions spread the origins of one signal. Metrics
// keep that layout: after an upgrade or a rollback, new points in another queue would overtake the
// backlog, which the receiver would then reject.
const buckets = 64

func findBucket(o otel.Origin) uint64 { return xxhash.Sum64String(string(o)) % buckets }
