package targetlist

// ResetBuffer returns an empty slice with room for n items. It reuses the memory of buffer unless
// that is too little or far too much. Most of the cost of a change in a long list would otherwise
// be the collection of the previous lists.
func ResetBuffer[T any](buffer []T, n int) []T {
	if buffer == nil || cap(buffer) < n || cap(buffer) > 2*n {
		return make([]T, 0, n+n/64)
	}
	return buffer[:0]
}
