package args

import (
	"fmt"
	"strconv"
	"strings"
)

// A Size is a number of bytes, written as such or with a unit: 8KB, 1MiB, 10mb. Both kinds
// of units are powers of 1024, as in Alloy.
type Size int64

// UnmarshalText parses a size.
func (s *Size) UnmarshalText(text []byte) error {
	upper := strings.ToUpper(string(text))
	digits := strings.TrimRight(upper, "BKMGTI")
	n, err := strconv.ParseInt(digits, 10, 64)
	shift, known := map[string]int{
		"": 0, "B": 0, "KB": 10, "KIB": 10, "MB": 20, "MIB": 20, "GB": 30, "GIB": 30, "TB": 40, "TIB": 40,
	}[upper[len(digits):]]

	isInRange := n >= 0 && n<<shift>>shift == n
	if err != nil || !known || !isInRange {
		return fmt.Errorf(`%q is not a size: use a number of bytes or a unit, such as "10MiB"`, text)
	}

	*s = Size(n << shift)
	return nil
}

// MarshalText writes the number of bytes.
func (s Size) MarshalText() ([]byte, error) { return strconv.AppendInt(nil, int64(s), 10), nil }
