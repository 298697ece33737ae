package scrape

import "log/slog"

// Told is the former name of ReceiveMessage.
//
// Deprecated: Use [Commons.ReceiveMessage].
func (c *Commons) Told(log *slog.Logger, from string, payload []byte) {
	c.ReceiveMessage(log, from, payload)
}

// Told is the former name of ReceiveMessage.
//
// Deprecated: Use [Pool.ReceiveMessage].
func (p *Pool) Told(from string, payload []byte) { p.ReceiveMessage(from, payload) }

// applyDeprecated copies deprecated fields to their replacements.
func (c *Config) applyDeprecated() {
	if c.SendMessage == nil {
		c.SendMessage = c.Tell
	}
}
