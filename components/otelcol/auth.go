package otelcol

import (
	"context"
	"reflect"

	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/headerssetterextension"
	"go.opentelemetry.io/collector/component"

	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/otel"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

// An extension is one component of otelcol.auth or otelcol.storage, which others use.
type extension struct {
	kind   *kind
	env    kinds.Env
	last   values
	wanted *cell.Cell[*otel.Extension]
}

// extension builds an instance that does not run yet.
func (k *kind) extension(env kinds.Env, args any) (kinds.Instance[any], error) {
	e := &extension{kind: k, env: env, wanted: cell.New[*otel.Extension](nil)}
	return e, e.Update(args)
}

// Update exports another extension, so that whoever uses the last one is updated, too.
func (e *extension) Update(args any) error {
	cfg, m, err := e.kind.configure(args)
	if err != nil || e.last != nil && reflect.DeepEqual(m, e.last) {
		return err
	}
	placeStorage(cfg, e.env.Dir)
	next, err := otel.NewExtension(e.kind.factory(), e.env.ID, e.env.Log, cfg)
	if err != nil {
		return err
	}
	e.last, next.Needs = m, needsOf(cfg)
	e.wanted.Set(next)
	e.env.Export(handlerExports{Handler{next}})
	return nil
}

// needsOf returns what an extension reads of the sender of data.
func needsOf(cfg component.Config) (needs otel.Needs) {
	setter, ok := cfg.(*headerssetterextension.Config)
	if !ok {
		return needs
	}
	for _, h := range setter.HeadersConfig {
		if h.FromContext != nil {
			needs.Headers = append(needs.Headers, *h.FromContext)
		}
		if h.FromAttribute != nil {
			needs.Attributes = append(needs.Attributes, *h.FromAttribute)
		}
	}
	return needs
}

// Run runs the extension, and each that replaces it.
func (e *extension) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		now, changed := e.wanted.Get()
		life, end := context.WithCancel(ctx)
		wg := supervise.NewGroup(ctx)
		wg.Go(func() {
			defer end()
			select {
			case <-changed:
			case <-life.Done():
			}
		})
		err := now.Run(life)
		end()
		wg.Wait()
		if err != nil {
			return err
		}
	}
	return nil
}
