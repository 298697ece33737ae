package component

// Told is the former name of ReceiveMessage.
//
// Deprecated: Use [Running.ReceiveMessage].
func (r Running) Told(from string, message []byte) { r.ReceiveMessage(from, message) }

// An Addressee is a MessageReceiver with the former name of the method.
//
// Deprecated: Implement [MessageReceiver].
type Addressee interface {
	Told(from string, message []byte)
}

// applyDeprecated gives Tell and SendMessage the same value, because the caller may set either and
// the component may read either.
func (e *Env) applyDeprecated() {
	if e.SendMessage == nil {
		e.SendMessage = e.Tell
	}
	e.Tell = e.SendMessage
}

// Loser is the former name of LossReporter.
//
// Deprecated: Use [LossReporter].
type Loser = LossReporter

// Power is the former name of As.
//
// Deprecated: Use [As].
func Power[T any](r Running) (T, bool) { return r.As[T]() }
