package roster

import "time"

func maxTime(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// minNonZeroTime returns the earlier of two times, ignoring a zero time.
func minNonZeroTime(a, b time.Time) time.Time {
	if a.IsZero() {
		return b
	}
	if !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// truncateMillis truncates t to the precision of an Entry. It strips the monotonic reading.
func truncateMillis(t time.Time) time.Time { return time.UnixMilli(t.UnixMilli()) }
