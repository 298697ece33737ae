package jobs

import "github.com/divvy-collector/divvy/metrics/scrape"

// Told is the former name of ReceiveMessage.
//
// Deprecated: Use [Pools.ReceiveMessage].
func (p *Pools) Told(from string, payload []byte) { p.ReceiveMessage(from, payload) }

// applyDeprecated copies deprecated fields to their replacements.
func applyDeprecated(c *scrape.Config) {
	if c.SendMessage == nil {
		//lint:ignore SA1019 Callers of the released API set this field.
		c.SendMessage = c.Tell
	}
}
