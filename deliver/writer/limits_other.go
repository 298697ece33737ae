//go:build !unix

package writer

import "math"

// readFileLimit returns the number of files that the process may open.
func readFileLimit() uint64 { return math.MaxUint64 }
