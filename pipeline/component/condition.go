package component

import (
	"sync"
	"time"
)

// A Condition is how the last attempt at something went, for instances that are a
// Healther. Any number of goroutines may use it.
type Condition struct {
	mu    sync.Mutex
	state Health
}

// Set makes the state current, and reports whether it differs from the last.
func (c *Condition) Set(s HealthState, message string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	changed := s != c.state.State || message != c.state.Message
	c.state = Health{State: s, Message: message, Since: time.Now()}
	return changed
}

// Fail makes the component unhealthy, and reports whether that is news.
func (c *Condition) Fail(err error) bool { return c.Set(Unhealthy, err.Error()) }

// Health tells how the last attempt went.
func (c *Condition) Health() Health {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state
}
