package once

import "github.com/divvy-collector/divvy/fleet/handover"

// Deed is the former name of ActionKind.
//
// Deprecated: Use [ActionKind].
type Deed = ActionKind

// Tell is the former name of Send.
//
// Deprecated: Use [Send].
const Tell = Send

// Told is the former name of ReceiveMessage.
//
// Deprecated: Use [Agenda.ReceiveMessage].
func (a *Agenda) Told(w handover.Message) []Act { return a.ReceiveMessage(w) }

// Told is the former name of ReceiveMessage.
//
// Deprecated: Use [Tasks.ReceiveMessage].
func (t *Tasks) Told(from string, payload []byte) { t.ReceiveMessage(from, payload) }

// applyDeprecated copies deprecated fields to their replacements.
func (c *Config) applyDeprecated() {
	if c.SendMessage == nil {
		c.SendMessage = c.Tell
	}
}
