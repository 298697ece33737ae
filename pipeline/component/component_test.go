package component

import (
	"context"
	"errors"
	"net/http"
	"reflect"
	"testing"
)

type arguments struct{ N int }

type exports struct{ Text string }

// A plainInstance implements no optional interfaces, unlike a fullInstance.
type plainInstance struct{ got arguments }

func (*plainInstance) Run(ctx context.Context) error { return ctx.Err() }

func (p *plainInstance) Update(a arguments) error {
	if a.N < 0 {
		return errors.New("negative")
	}
	p.got = a
	return nil
}

type fullInstance struct {
	plainInstance
	received []string
}

func (*fullInstance) Health() Health        { return Health{State: Unhealthy, Message: "m"} }
func (*fullInstance) DebugInfo() any        { return "inner" }
func (*fullInstance) Handler() http.Handler { return http.NotFoundHandler() }

func (i *fullInstance) ReceiveMessage(from string, message []byte) {
	i.received = append(i.received, from+": "+string(message))
}

// A Kind uses the constructor and the types that were passed to Of.
func TestKindBuildsItsInstance(t *testing.T) {
	p := &plainInstance{}
	k := Of[arguments, exports]("test.plain", func(env Env, a arguments) (Instance[arguments], error) {
		env.Export(exports{"built"})
		return p, p.Update(a)
	})
	if k.Arguments() != reflect.TypeFor[arguments]() || k.Exports != reflect.TypeFor[exports]() {
		t.Errorf("types are %v and %v", k.Arguments(), k.Exports)
	}
	var got []any
	env := Env{Export: func(x any) { got = append(got, x) }}
	if _, err := k.Build(env, arguments{-1}); err == nil {
		t.Error("Build accepted invalid arguments")
	}
	r, err := k.Build(env, arguments{1})
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Update(arguments{2}); err != nil || p.got.N != 2 {
		t.Errorf("update: %v, got %v", err, p.got)
	}
	if err := r.Run(t.Context()); err != nil {
		t.Error(err)
	}
	r.ReceiveMessage("a", nil)
	if _, ok := r.Health(); ok || r.DebugInfo() != nil || r.Handler() != nil {
		t.Error("got results from interfaces that the instance does not implement")
	}
	if want := []any{exports{"built"}, exports{"built"}}; !reflect.DeepEqual(got, want) {
		t.Errorf("exported %v; want %v", got, want)
	}
}

func TestRunningExposesOptionalInterfaces(t *testing.T) {
	a := &fullInstance{}
	k := Of[arguments, None]("test.able", func(Env, arguments) (Instance[arguments], error) { return a, nil })
	if k.Exports != nil {
		t.Errorf("None is %v", k.Exports)
	}
	r, err := k.Build(Env{}, arguments{})
	if err != nil {
		t.Fatal(err)
	}
	if h, ok := r.Health(); !ok || h.State.String() != "unhealthy" {
		t.Errorf("health %v, %v", h, ok)
	}
	r.ReceiveMessage("node", []byte("text"))
	if r.DebugInfo() != "inner" || r.Handler() == nil || len(a.received) != 1 || a.received[0] != "node: text" {
		t.Error("an optional interface was not called")
	}
}

// A translated Kind differs only in its name and exports.
func TestTranslateReplacesExports(t *testing.T) {
	k := Of[arguments, exports]("test.one", func(env Env, _ arguments) (Instance[arguments], error) {
		env.Export(exports{"x"})
		return &plainInstance{}, nil
	}).At(Experimental)
	other := k.Translate("test.two", func(x any) any { return x.(exports).Text + "!" })
	var got any
	if _, err := other.Build(Env{Export: func(x any) { got = x }}, arguments{}); err != nil {
		t.Fatal(err)
	}
	if got != "x!" || other.Name != "test.two" || k.Name != "test.one" || other.Stability.String() != "experimental" {
		t.Errorf("got %v from %s, %s", got, other.Name, other.Stability)
	}
}
