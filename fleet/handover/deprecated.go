package handover

// Word is the former name of Message.
//
// Deprecated: Use [Message].
type Word = Message

// Deed is the former name of Action.
//
// Deprecated: Use [Action].
type Deed = Action
