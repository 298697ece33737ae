package otelcol

import (
	"cmp"
	"time"

	"github.com/divvy-collector/divvy/otel/store"
)

// Alloy's defaults for the block batch of a sending_queue.
const (
	defaultBatchTimeout       = 200 * time.Millisecond
	defaultMinBatch     int64 = 2000
	defaultMaxBatch     int64 = 3000
)

// findBatch returns the enabled block batch of an exporter, or nil.
func findBatch(exporter values) values {
	queue, _ := exporter["sending_queue"].(values)
	batch, _ := queue["batch"].(values)
	if batch["enabled"] == false {
		return nil
	}
	return batch
}

// completeBatch adds the defaults to the block batch of an exporter. A default size yields to the other size,
// so that setting one of them is always valid.
func completeBatch(exporter values) {
	batch := findBatch(exporter)
	if batch == nil {
		return
	}

	minSize, hasMin := batch["min_size"].(int64)
	maxSize, hasMax := batch["max_size"].(int64)
	if !hasMin {
		batch["min_size"] = min(defaultMinBatch, cmp.Or(max(maxSize, 0), defaultMinBatch))
	}
	if !hasMax {
		batch["max_size"] = max(defaultMaxBatch, minSize)
	}

	batch["flush_timeout"] = cmp.Or[any](batch["flush_timeout"], defaultBatchTimeout)
	batch["sizer"] = cmp.Or[any](batch["sizer"], "items")
}

// readBatching returns the settings in the completed block batch of an exporter.
func readBatching(exporter values) store.Batching {
	batch := findBatch(exporter)
	timeout, _ := batch["flush_timeout"].(time.Duration)
	minSize, _ := batch["min_size"].(int64)
	maxSize, _ := batch["max_size"].(int64)

	return store.Batching{
		Timeout: timeout,
		MinSize: int(minSize),
		MaxSize: int(max(maxSize, 0)), // upstream does not validate a queue that is not enabled
		InBytes: batch["sizer"] == "bytes",
	}
}
