package args

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/alecthomas/units"
)

// A Size is a number of bytes, written as such or with units: 1.5MB, 10mb, 9KiB784B. Both kinds
// of units are powers of 1024, as in Alloy.
type Size int64

// UnmarshalText parses a size.
func (s *Size) UnmarshalText(text []byte) error {
	n, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil {
		var parsed units.Base2Bytes
		parsed, err = units.ParseBase2Bytes(strings.ReplaceAll(strings.ToUpper(string(text)), "IB", "iB"))
		n = int64(parsed)
	}
	if err != nil || n < 0 {
		return fmt.Errorf(`%q is not a size: use a number of bytes or a unit, such as "10MiB"`, text)
	}

	*s = Size(n)
	return nil
}

// MarshalText writes the number of bytes.
func (s Size) MarshalText() ([]byte, error) { return strconv.AppendInt(nil, int64(s), 10), nil }
