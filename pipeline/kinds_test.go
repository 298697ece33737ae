package pipeline

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/pipeline/component"
)

// A recorder records the lifecycle events of test components.
type recorder struct {
	mu          sync.Mutex
	events      []string
	exportFuncs map[string]func(any) // Export of each test.late, by ID
}

func newRecorder() *recorder { return &recorder{exportFuncs: map[string]func(any){}} }

func (r *recorder) record(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, fmt.Sprintf(format, args...))
}

// drainEvents returns the events since the last call.
func (r *recorder) drainEvents() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := strings.Join(r.events, "\n")
	r.events = nil
	if out != "" {
		out += "\n"
	}
	return out
}

// textValue is the arguments and exports of components that forward a string.
type textValue struct {
	Value string `alloy:"value,attr"`
}

// receiver is the stateful capsule that test.sink exports.
type receiver struct{ to *recorder }

func (receiver) AlloyCapsule() {}

type receiverExports struct {
	Receiver receiver `alloy:"receiver,attr"`
}

type sinkArguments struct {
	Name     string `alloy:"name,attr,optional"`
	Refuse   bool   `alloy:"refuse,attr,optional"`
	Stubborn bool   `alloy:"stubborn,attr,optional"`
}

type sourceArguments struct {
	Every     time.Duration     `alloy:"every,attr,optional"`
	Token     alloytypes.Secret `alloy:"token,attr,optional"`
	Limit     int               `alloy:"limit,attr,optional"`
	Most      uint              `alloy:"most,attr,optional"`
	ForwardTo []receiver        `alloy:"forward_to,attr"`
	Rules     []rule            `alloy:"rule,block,optional"`
	TLS       *tlsArguments     `alloy:"tls,block,optional"`
}

// Validate implements syntax.Validator.
func (a *sourceArguments) Validate() error {
	if a.Every < time.Duration(a.Limit)*time.Second {
		return fmt.Errorf("every (%s) is below limit (%d)", a.Every, a.Limit)
	}
	return nil
}

// SetToDefault implements syntax.Defaulter.
func (a *sourceArguments) SetToDefault() { *a = sourceArguments{Every: time.Minute} }

type tlsArguments struct {
	CertFile string `alloy:"cert_file,attr"`
}

type rule struct {
	Regex  string `alloy:"regex,attr,optional"`
	Action string `alloy:"action,attr,optional"`
}

// Validate implements syntax.Validator.
func (r *rule) Validate() error {
	var errs []error
	if _, err := regexp.Compile(r.Regex); err != nil {
		errs = append(errs, fmt.Errorf("regex cannot be compiled: %w", err))
	}
	if r.Action == "explode" {
		errs = append(errs, errors.New(`action "explode" is unknown; use keep or drop`))
	}
	return errors.Join(errs...)
}

type secretExports struct {
	Content alloytypes.Secret `alloy:"content,attr"`
}

// fakeInstance is the instance of every test kind.
type fakeInstance[A any] struct {
	rec         *recorder
	env         component.Env
	args        A
	export      func(A) any
	check       func(A) error
	hangsOnStop bool // Run returns an hour after cancellation
}

func (f *fakeInstance[A]) Run(ctx context.Context) error {
	<-ctx.Done()
	if f.hangsOnStop {
		<-time.After(time.Hour)
	}
	f.rec.record("stopped %s", f.env.ID)
	return nil
}

func (f *fakeInstance[A]) Update(args A) error {
	if err := f.check(args); err != nil {
		return err
	}
	f.rec.record("update %s: %v", f.env.ID, formatArguments(args))
	f.args = args
	if f.export != nil {
		f.env.Export(f.export(args))
	}
	return nil
}

// formatArguments formats arguments, replacing receivers with their count.
func formatArguments(args any) string {
	if a, ok := args.(sourceArguments); ok {
		return fmt.Sprintf("every=%s receivers=%d rules=%d", a.Every, len(a.ForwardTo), len(a.Rules))
	}
	return fmt.Sprintf("%+v", args)
}

// newTestKind returns a component type for tests. export computes the exports from the arguments,
// and may be nil. check validates the arguments.
func newTestKind[A, X any](rec *recorder, name string, export func(A) any, check func(A) error) component.Kind {
	return component.Of[A, X](name, func(env component.Env, args A) (component.Instance[A], error) {
		if err := check(args); err != nil {
			return nil, err
		}
		rec.record("build %s: %s", env.ID, formatArguments(args))
		env.Registry.MustRegister(prometheus.NewGauge(prometheus.GaugeOpts{Name: "test_alive", Help: "."}))
		if export != nil {
			env.Export(export(args))
		}
		return &fakeInstance[A]{rec: rec, env: env, args: args, export: export, check: check}, nil
	})
}

func acceptAll[A any](A) error { return nil }

// testKinds returns the component types for tests.
func testKinds(rec *recorder) []component.Kind {
	late := component.Of[textValue, textValue]("test.late", func(env component.Env, args textValue) (component.Instance[textValue], error) {
		rec.record("build %s: %s", env.ID, formatArguments(args))
		rec.mu.Lock()
		defer rec.mu.Unlock()
		rec.exportFuncs[env.ID] = env.Export
		return &fakeInstance[textValue]{rec: rec, env: env, args: args, check: acceptAll[textValue]}, nil
	})
	sink := component.Of[sinkArguments, receiverExports]("test.sink",
		func(env component.Env, args sinkArguments) (component.Instance[sinkArguments], error) {
			check := func(a sinkArguments) error {
				if a.Refuse {
					return errors.New("the sink refuses")
				}
				return nil
			}
			if err := check(args); err != nil {
				return nil, err
			}
			rec.record("build %s: %s", env.ID, formatArguments(args))
			env.Export(receiverExports{receiver{rec}})
			return &fakeInstance[sinkArguments]{rec: rec, env: env, args: args, check: check, hangsOnStop: args.Stubborn}, nil
		})
	remote := component.Of[textValue, contentExports]("remote.http",
		func(env component.Env, args textValue) (component.Instance[textValue], error) {
			rec.mu.Lock()
			defer rec.mu.Unlock()
			rec.exportFuncs[env.ID] = func(v any) { env.Export(contentExports{alloytypes.OptionalSecret{Value: v.(textValue).Value}}) }
			return &fakeInstance[textValue]{rec: rec, env: env, args: args, check: acceptAll[textValue]}, nil
		})
	return append([]component.Kind{
		newTestKind[textValue, textValue](rec, "test.pass", func(a textValue) any { return a }, func(a textValue) error {
			if a.Value == "" {
				return errors.New("value is empty")
			}
			return nil
		}),
		newTestKind[textValue, secretExports](rec, "test.secret",
			func(a textValue) any { return secretExports{alloytypes.Secret(a.Value)} }, acceptAll[textValue]),
		newTestKind[sourceArguments, component.None](rec, "test.source", nil, acceptAll[sourceArguments]),
		newTestKind[textValue, component.None](rec, "test.young", nil, acceptAll[textValue]).At(component.Experimental),
		late, sink, remote, newExitingKind(),
		newTestKind[struct{}, manyExports](rec, "test.many", nil, acceptAll[struct{}]),
	}, partialKinds(rec)...)
}

type manyExports struct {
	List []string `alloy:"list,attr"`
}

type contentExports struct {
	Content alloytypes.OptionalSecret `alloy:"content,attr"`
}

// exitingInstance is a component whose Run returns by itself, after a while.
type exitingInstance struct{ args textValue }

func (e *exitingInstance) Run(ctx context.Context) error {
	d, err := time.ParseDuration(e.args.Value)
	if err != nil {
		return fmt.Errorf("parse value: %w", err)
	}
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return nil
}

func (e *exitingInstance) Update(args textValue) error {
	e.args = args
	return nil
}

func newExitingKind() component.Kind {
	return component.Of[textValue, component.None]("test.exits", func(_ component.Env, args textValue) (component.Instance[textValue], error) {
		return &exitingInstance{args}, nil
	})
}

type levelArguments struct {
	Level string `alloy:"level,attr,optional"`
}

// SetToDefault implements syntax.Defaulter.
func (a *levelArguments) SetToDefault() { a.Level = "info" }

// Validate implements syntax.Validator.
func (a *levelArguments) Validate() error {
	if a.Level == "loud" {
		return errors.New(`level "loud" is unknown; use info or debug`)
	}
	return nil
}

// testBlocks returns the global configuration blocks for tests.
func testBlocks(rec *recorder) []Block {
	return []Block{BlockOf("logging", func(a levelArguments) error {
		if a.Level == "broken" {
			return errors.New("cannot log at this level")
		}
		rec.record("logging at %s", a.Level)
		return nil
	})}
}
