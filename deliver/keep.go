package deliver

import (
	"context"
	"maps"
	"slices"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/supervise"
)

// Keep runs each endpoint in wanted until it is removed or ctx is done. It returns when all runs
// have returned. It calls changed, unless that is nil, at the start and after a removed endpoint
// has stopped.
func Keep[E comparable](ctx context.Context, wanted *cell.Cell[[]E], run func(context.Context, E), changed func()) {
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()

	if changed == nil {
		changed = func() {}
	}
	wg.Go(changed)

	stops := map[E]context.CancelFunc{}
	defer func() {
		for _, stop := range stops {
			stop()
		}
	}()

	for {
		want, updated := wanted.Get()
		for _, e := range slices.Collect(maps.Keys(stops)) {
			if !slices.Contains(want, e) {
				stops[e]()
				delete(stops, e)
			}
		}

		for _, e := range want {
			if stops[e] == nil {
				runCtx, stop := context.WithCancel(ctx)
				stops[e] = stop
				wg.Go(func() {
					run(runCtx, e)
					if ctx.Err() == nil {
						changed()
					}
				})
			}
		}

		select {
		case <-updated:
		case <-ctx.Done():
			return
		}
	}
}
