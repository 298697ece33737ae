package roster

// Deed is the former name of ActionKind.
//
// Deprecated: Use [ActionKind].
type Deed = ActionKind

// Tell is the former name of Send.
//
// Deprecated: Use [Send].
const Tell = Send
