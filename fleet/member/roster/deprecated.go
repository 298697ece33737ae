package roster

import "time"

// Deed is the former name of ActionKind.
//
// Deprecated: Use [ActionKind].
type Deed = ActionKind

// Tell is the former name of Send.
//
// Deprecated: Use [Send].
const Tell = Send

// Doubt is the former name of Suspect.
//
// Deprecated: Use [Roster.Suspect].
func (r *Roster) Doubt(now time.Time, name string, instance Instance) { r.Suspect(now, name, instance) }

// Letter is the former name of Message.
//
// Deprecated: Use [Message].
type Letter = Message

// EncodeLetter is the former name of EncodeMessage.
//
// Deprecated: Use [EncodeMessage].
func EncodeLetter(l Message) []byte { return EncodeMessage(l) }

// DecodeLetter is the former name of DecodeMessage.
//
// Deprecated: Use [DecodeMessage].
func DecodeLetter(b []byte) (Message, error) { return DecodeMessage(b) }
