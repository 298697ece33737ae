package scrape

// Told is the former name of ReceiveMessage.
//
// Deprecated: Use [Pool.ReceiveMessage].
func (p *Pool) Told(from string, note []byte) { p.ReceiveMessage(from, note) }

// applyDeprecated copies deprecated fields to their replacements.
func (c *Config) applyDeprecated() {
	if c.SendMessage == nil {
		c.SendMessage = c.Tell
	}
}
