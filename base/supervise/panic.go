package supervise

import (
	"fmt"
	"path"
	"runtime"
	"runtime/debug"
	"strings"
)

// A Panic is a recovered panic.
type Panic struct {
	Value  string
	Origin string // function, file and line
	Stack  string

	reported bool
}

// NewPanic describes the result of recover. It must be called from the deferred function that
// recovered.
func NewPanic(value any) *Panic {
	if p, ok := value.(*Panic); ok {
		return p
	}
	return &Panic{
		Value:  fmt.Sprintf("%.1000s", fmt.Sprint(value)),
		Origin: findOrigin(),
		Stack:  string(debug.Stack()),
	}
}

func (p *Panic) Error() string { return fmt.Sprintf("panic in %s: %s", p.Origin, p.Value) }

// findOrigin returns the function, file and line of the panic.
func findOrigin() string {
	pcs := make([]uintptr, 64)
	frames := runtime.CallersFrames(pcs[:runtime.Callers(2, pcs)])

	panicked := false
	for {
		f, more := frames.Next()
		inRuntime := strings.HasPrefix(f.Function, "runtime.") || strings.HasPrefix(f.Function, "internal/runtime/")
		switch {
		case f.Function == "runtime.gopanic":
			panicked = true
		case panicked && !inRuntime:
			return fmt.Sprintf("%s (%s:%d)", path.Base(f.Function), path.Base(f.File), f.Line)
		}
		if !more {
			return "an unknown function"
		}
	}
}
