package node

import (
	"github.com/divvy-collector/divvy/internal/deliver/sweep"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// newSweeper returns the Sweeper of the storage path.
func (c *Collector) newSweeper(kinds []component.Kind) *sweep.Sweeper {
	byName := map[string]sweep.Kind{"import.git": {IsCache: true}} // the only import that stores files
	for _, kind := range kinds {
		byName[kind.Name] = sweep.Kind{Data: kind.Data, Traits: kind.Traits}
	}

	return sweep.New(sweep.Config{
		Dir:   c.cfg.StoragePath,
		Kinds: byName,
		Log:   c.log,
		Lock: func(f func(sweep.Claims)) {
			c.pipeline.LockStorage(func(users pipeline.StorageUsers) { f(c.inventory.listClaims(users)) })
		},
	})
}

// listClaims returns the parts of the storage path that are in use.
func (inv *inventory) listClaims(users pipeline.StorageUsers) sweep.Claims {
	claims := sweep.Claims{}
	for _, id := range users.Stopping {
		claims.Add(id, sweep.Stopping)
	}
	for _, id := range users.Modules {
		claims.Add(id, sweep.Module)
	}

	for _, id := range users.Components {
		// An OpenTelemetry exporter sends all queues in its directory, regardless of its URL.
		writer, isWriter := inv.pipeline.ComponentAs[component.Deliverer](id)
		if !isWriter || inv.pipeline.FindKind(id).Data == live.OpenTelemetry {
			claims.Add(id, sweep.Whole)
			continue
		}

		var keys []string
		for _, e := range writer.Endpoints() {
			keys = append(keys, e.Name)
		}
		claims.Add(id, sweep.Writer, keys...)
	}

	for id, checkout := range users.Checkouts {
		claims.Add(id, sweep.Writer, checkout)
	}
	return claims
}
