package member

// Tell is the former name of SendMessage.
//
// Deprecated: Use [Node.SendMessage].
func (n *Node) Tell(node, component string, text []byte) { n.SendMessage(node, component, text) }

// applyDeprecated copies deprecated fields to their replacements.
func (c *Config) applyDeprecated() {
	if c.OnMessage == nil {
		c.OnMessage = c.Told
	}
}
