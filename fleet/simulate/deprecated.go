package simulate

// Deed is the former name of Action.
//
// Deprecated: Use [Action].
type Deed = Action
