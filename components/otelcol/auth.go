package otelcol

import (
	"context"
	"reflect"

	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/headerssetterextension"
	"go.opentelemetry.io/collector/component"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/filewatch"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/deliver/account"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/runner"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

// An extension is an otelcol.auth or otelcol.storage component. Other components refer to its
// handler.
type extension struct {
	kind    *kind
	env     kinds.Env
	last    values
	files   filewatch.Version
	desired *cell.Cell[*runner.Extension]
}

func (k *kind) newExtension(env kinds.Env, args any) (kinds.Instance[any], error) {
	e := &extension{kind: k, env: env, desired: cell.New[*runner.Extension](nil)}
	return e, e.Update(args)
}

// Update exports a new extension if the arguments or files have changed, so that the components that use it
// are updated too.
func (e *extension) Update(args any) error {
	cfg, m, err := e.kind.buildConfig(args)
	files := filewatch.StatArguments(args) + filewatch.FindCredentials(args).Stat()
	isUnchanged := e.last != nil && reflect.DeepEqual(m, e.last) && files == e.files
	if err != nil || isUnchanged {
		return err
	}

	setDefaultStorageDir(cfg, e.env.Dir)
	next, err := runner.NewExtension(e.kind.factory(), e.env.ID, e.env.Log, cfg)
	if err != nil {
		return err
	}

	e.last = m
	e.files = files
	next.Needs = findClientInfoNeeds(cfg)
	if e.kind.isInNamespace("auth") {
		next.Account = describeSection(e.kind.name+" > ", m, account.User)
		for _, additional := range findExtensions(reflect.ValueOf(args)) {
			next.Account = append(next.Account, additional.Account...)
		}
	}

	e.desired.Set(next)
	e.env.Export(handlerExports{Handler{next}})
	return nil
}

// findClientInfoNeeds returns the headers and auth attributes of incoming requests that an
// extension reads.
func findClientInfoNeeds(cfg component.Config) (needs otel.Needs) {
	setter, ok := cfg.(*headerssetterextension.Config)
	if !ok {
		return needs
	}

	needs.Defaults = map[string]string{}
	for _, h := range setter.HeadersConfig {
		if h.FromContext != nil {
			needs.Headers = append(needs.Headers, *h.FromContext)
		}
		if h.FromAttribute != nil {
			needs.Attributes = append(needs.Attributes, *h.FromAttribute)
		}
		if h.FromAttribute != nil && h.DefaultValue != nil {
			needs.Defaults[*h.FromAttribute] = string(*h.DefaultValue)
		}
	}
	return needs
}

// Run runs the current extension, and switches to its replacement after each update.
func (e *extension) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		current, changed := e.desired.Get()
		runCtx, cancel := context.WithCancel(ctx)
		wg := supervise.NewGroup(ctx)
		wg.Go(func() {
			defer cancel()
			select {
			case <-changed:
			case <-runCtx.Done():
			}
		})

		err := current.Run(runCtx)
		cancel()
		wg.Wait()
		if err != nil {
			return err
		}
	}
	return nil
}
