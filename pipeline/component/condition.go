package component

import (
	"sync"
	"time"
)

// A Condition stores the result of the latest operation and implements Healther. It is safe for
// concurrent use.
type Condition struct {
	mu    sync.Mutex
	state Health
}

// Set stores the state and message, and reports whether either has changed.
func (c *Condition) Set(s HealthState, message string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	changed := s != c.state.State || message != c.state.Message
	c.state = Health{State: s, Message: message, Since: time.Now()}
	return changed
}

// Fail marks the component unhealthy, and reports whether its health has changed.
func (c *Condition) Fail(err error) bool { return c.Set(Unhealthy, err.Error()) }

// Health returns the result of the latest operation.
func (c *Condition) Health() Health {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state
}
