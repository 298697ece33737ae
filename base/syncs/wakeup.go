// Package syncs adds to package sync: the operations on channels that only wake a goroutine, and a
// time that goroutines share.
package syncs

// Notify signals c without blocking. With a capacity of one, the signal stays pending until it is received,
// and further signals are merged with it.
func Notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// IsClosed reports whether c, to which nothing is sent, is closed. It is false for a nil channel.
func IsClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
