package pipeline

import "iter"

// Told is the former name of ReceiveMessage.
//
// Deprecated: Use [Pipeline.ReceiveMessage].
func (p *Pipeline) Told(component, from string, message []byte) {
	p.ReceiveMessage(component, from, message)
}

// applyDeprecated copies deprecated fields to their replacements.
func (c *Config) applyDeprecated() {
	if c.SendMessage == nil {
		c.SendMessage = c.Tell
	}
}

// Powers is the former name of ComponentsAs.
//
// Deprecated: Use [ComponentsAs].
func Powers[T any](p *Pipeline) iter.Seq2[string, T] { return p.ComponentsAs[T]() }

// PowerOf is the former name of ComponentAs.
//
// Deprecated: Use [ComponentAs].
func PowerOf[T any](p *Pipeline, id string) (T, bool) { return p.ComponentAs[T](id) }
