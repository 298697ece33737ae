package kubeevents

// Told is the former name of ReceiveMessage.
//
// Deprecated: Use [Source.ReceiveMessage].
func (s *Source) Told(from string, message []byte) { s.ReceiveMessage(from, message) }
