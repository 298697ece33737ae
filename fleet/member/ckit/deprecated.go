package ckit

// Hear is the former name of Receive.
//
// Deprecated: Use [States.Receive].
func (s *States) Hear(st Statement) (Statement, bool) { return s.Receive(st) }
