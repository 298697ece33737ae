package kubeevents

// Told is the former name of ReceiveMessage.
//
// Deprecated: Use [Source.ReceiveMessage].
func (s *Source) Told(from string, note []byte) { s.ReceiveMessage(from, note) }
