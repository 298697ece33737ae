package pipeline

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
