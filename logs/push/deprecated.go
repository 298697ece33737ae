package push

// Told is the former name of ReceiveMessage.
//
// Deprecated: Use [Writer.ReceiveMessage].
func (w *Writer) Told(node string, message []byte) { w.ReceiveMessage(node, message) }

// applyDeprecated copies deprecated fields to their replacements.
func (c *Config) applyDeprecated() {
	if c.SendMessage == nil {
		c.SendMessage = c.Tell
	}
}
