package keyindex

// ResetBuffer returns an empty slice with capacity for n items. It reuses buffer unless that is too
// small or far too large. Otherwise, garbage collection of the previous lists would dominate the
// cost of a change in a long list.
func ResetBuffer[T any](buffer []T, n int) []T {
	if buffer == nil || cap(buffer) < n || cap(buffer) > 2*n {
		return make([]T, 0, n+n/64)
	}
	return buffer[:0]
}
