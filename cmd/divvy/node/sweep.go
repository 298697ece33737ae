package node

import (
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/cleanup"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// newSweeper returns the Sweeper of the storage path.
func (c *Collector) newSweeper(kinds []component.Kind) *cleanup.Sweeper {
	byName := map[string]cleanup.Kind{"import.git": {IsCache: true}} // the only import that stores files
	for _, kind := range kinds {
		byName[kind.Name] = cleanup.Kind{Data: kind.Data, Traits: kind.Traits}
	}
	byName["local.file_match"] = cleanup.Kind{IsCache: true} // it stores only the time of its last scan

	return cleanup.New(cleanup.Config{
		Dir:   c.cfg.StoragePath,
		Kinds: byName,
		Log:   c.log,
		Lock: func(f func(cleanup.Claims)) {
			c.pipeline.LockStorage(func(users pipeline.StorageUsers) { f(c.inventory.listClaims(users)) })
		},
	})
}

// listClaims returns the parts of the storage path that are in use.
func (inv *inventory) listClaims(users pipeline.StorageUsers) cleanup.Claims {
	claims := cleanup.Claims{}
	for _, id := range users.Stopping {
		claims.Add(id, cleanup.Stopping)
	}
	for _, id := range users.Modules {
		claims.Add(id, cleanup.Module)
	}

	for _, id := range users.Components {
		// An OpenTelemetry exporter sends all queues in its directory, regardless of its URL.
		writer, isWriter := inv.pipeline.ComponentAs[component.Deliverer](id)
		if !isWriter || inv.pipeline.FindKind(id).Data == live.OpenTelemetry {
			claims.Add(id, cleanup.Whole)
			continue
		}

		var keys []string
		for _, e := range writer.Endpoints() {
			keys = append(keys, e.Name)
		}
		claims.Add(id, cleanup.Writer, keys...)
	}

	for id, checkout := range users.Checkouts {
		claims.Add(id, cleanup.Writer, checkout)
	}
	return claims
}
