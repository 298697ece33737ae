package memory

// Formats differ in what their items share. A request has the labels of a series, a stream or a resource
// once, and a later component repeats them for each item, so a small request can expand to terabytes.
const (
	// PartBytes is the size of the repeated text that is passed to the next component at once. Each part
	// costs a write to the queue, and usual requests have only one.
	PartBytes = 8 << 20

	// maxExpandedBytes bounds the processor time and the disk space of one request. It allows a million
	// items with 2 KiB of labels.
	maxExpandedBytes = 2 << 30
)

// CheckExpansion returns an *Error if the repeated text of a request is too large, whatever the memory limit.
func CheckExpansion(bytes int64) error {
	if bytes > maxExpandedBytes {
		return &Error{Needed: bytes, Free: maxExpandedBytes, TooLarge: true, isExpansion: true}
	}
	return nil
}
