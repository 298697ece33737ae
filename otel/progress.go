package otel

import (
	"context"
	"sync"
)

// A Progress records the targets that have accepted a request, at any depth of the pipeline, so that
// a retry reaches only the others. The zero value is ready for the first attempt. Attempts must not
// overlap.
type Progress struct {
	mu         sync.Mutex
	outputs    int // requests that the component has sent during this attempt
	targets    map[progressKey]*Progress
	isAccepted bool
}

// A progressKey identifies one call. A component may turn a request into several.
type progressKey struct {
	output int
	target *Gate
}

type progressContextKey struct{}

// StartAttempt returns the context for the next attempt to send the request.
func (p *Progress) StartAttempt(ctx context.Context) context.Context {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.outputs = 0
	return context.WithValue(ctx, progressContextKey{}, p)
}

// skipAccepted returns a function like send for one request to the targets of a component. It skips
// those that have accepted the request in an earlier attempt.
func skipAccepted[D any](ctx context.Context, send sendFunc[D]) sendFunc[D] {
	p, ok := ctx.Value(progressContextKey{}).(*Progress)
	if !ok {
		return send
	}

	output := p.countOutput()
	return func(target *Gate, ctx context.Context, data D) error {
		call := p.findCall(progressKey{output, target})
		if call.isAccepted {
			return nil
		}

		err := send(target, call.StartAttempt(ctx), data)
		call.isAccepted = err == nil
		return err
	}
}

func (p *Progress) countOutput() int {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.outputs++
	return p.outputs
}

func (p *Progress) findCall(key progressKey) *Progress {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.targets == nil {
		p.targets = map[progressKey]*Progress{}
	}
	if p.targets[key] == nil {
		p.targets[key] = &Progress{}
	}
	return p.targets[key]
}
