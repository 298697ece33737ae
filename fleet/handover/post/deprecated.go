package post

import "github.com/divvy-collector/divvy/fleet/handover"

// Say is the former name of Send.
//
// Deprecated: Use [Outbox.Send].
func (o *Outbox) Say(node string, m handover.Message) { o.Send(node, m) }
