package component

import (
	"context"
)

// Inactive is a no-op Instance for an unsupported platform. Its value is its health message.
type Inactive[A any] string

// Run waits for ctx.
func (Inactive[A]) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// Update ignores the arguments.
func (Inactive[A]) Update(A) error { return nil }

// Health implements Healther.
func (i Inactive[A]) Health() Health { return Health{State: Healthy, Message: string(i)} }
