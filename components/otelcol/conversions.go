package otelcol

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/units"
	"go.opentelemetry.io/collector/pdata/plog"
)

// toAuthConfig makes the block auth of a configuration of a handler.
func toAuthConfig(v any) (any, error) { return values{"authenticator": v}, nil }

// requirePositive refuses a duration that no ticker can have.
func requirePositive(v any) (any, error) {
	if v.(time.Duration) <= 0 {
		return nil, errors.New("must be positive")
	}
	return v, nil
}

// ignoreTimeLimit ignores a time limit, which the library would compare with the pauses.
func ignoreTimeLimit(any) (any, error) { return time.Duration(0), nil }

// requireOneOf refuses all other texts, and names these.
func requireOneOf(known ...string) func(any) (any, error) {
	return func(v any) (any, error) {
		if !slices.Contains(known, v.(string)) {
			return nil, fmt.Errorf("%q is not known; use one of %q", v, known)
		}
		return v, nil
	}
}

func toBytes(v any) (any, error)     { return parseSize(v, 1) }
func toMebibytes(v any) (any, error) { return parseSize(v, 1<<20) }

// trimByteUnit turns "512B" into "512". The log receivers know only the larger units.
func trimByteUnit(v any) (any, error) {
	if number, ok := strings.CutSuffix(fmt.Sprint(v), "B"); ok && strings.Trim(number, "0123456789") == "" {
		return number, nil
	}
	return v, nil
}

// parseSize returns a text such as "4MiB" in units of so many bytes.
func parseSize(v any, unit units.Base2Bytes) (any, error) {
	n, err := units.ParseBase2Bytes(fmt.Sprint(v))
	if err != nil || n < 0 {
		return nil, fmt.Errorf(`%q is no size; write for example "4MiB"`, v)
	}
	return int64(n / unit), nil
}

// negativeAsZero returns 0, which means no limit, for a negative size of a cache. The library
// would use a nil cache.
func negativeAsZero(v any) (any, error) { return max(v.(int64), 0), nil }

// toStatementGroup returns statements as a list with one block of them.
func toStatementGroup(v any) (any, error) { return []any{values{"statements": v}}, nil }

// parseSeverity returns the number of a level such as "INFO" or "WARN2", or of that number.
func parseSeverity(v any) (any, error) {
	for n := range plog.SeverityNumberFatal4 + 1 {
		if strings.EqualFold(v.(string), n.String()) || v == strconv.Itoa(int(n)) {
			return int64(n), nil
		}
	}
	return nil, fmt.Errorf("%q is no level; use TRACE, DEBUG, INFO, WARN, ERROR or FATAL", v)
}
