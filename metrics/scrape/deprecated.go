package scrape

import "log/slog"

// Told is the former name of ReceiveMessage.
//
// Deprecated: Use [Commons.ReceiveMessage].
func (c *Commons) Told(log *slog.Logger, from string, note []byte) { c.ReceiveMessage(log, from, note) }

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
