package scrape

// Told is the former name of ReceiveMessage.
//
// Deprecated: Use [Pool.ReceiveMessage].
func (p *Pool) Told(from string, message []byte) { p.ReceiveMessage(from, message) }

// applyDeprecated copies deprecated fields to their replacements.
func (c *Config) applyDeprecated() {
	if c.SendMessage == nil {
		c.SendMessage = c.Tell
	}
}
