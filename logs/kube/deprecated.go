package kube

// Told is the former name of ReceiveMessage.
//
// Deprecated: Use [Source.ReceiveMessage].
func (s *Source) Told(from string, message []byte) { s.ReceiveMessage(from, message) }

// applyDeprecated copies deprecated fields to their replacements.
func (c *Config) applyDeprecated() {
	if c.SendMessage == nil {
		c.SendMessage = c.Tell
	}
}
