package otelcol

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/units"
	"go.opentelemetry.io/collector/pdata/plog"
)

// toAuthConfig converts a handler to the auth section of an upstream configuration.
func toAuthConfig(v any) (any, error) { return values{"authenticator": v}, nil }

// requirePositive rejects a duration that is invalid for a ticker.
func requirePositive(v any) (any, error) {
	if v.(time.Duration) <= 0 {
		return nil, errors.New("must be positive")
	}
	return v, nil
}

// rejectNegative is like requirePositive, for a duration whose zero value has a meaning.
func rejectNegative(v any) (any, error) {
	if v.(time.Duration) < 0 {
		return nil, errors.New("must not be negative")
	}
	return v, nil
}

// ignoreTimeLimit clears a retry time limit, which upstream would validate against the backoff
// intervals.
func ignoreTimeLimit(any) (any, error) { return time.Duration(0), nil }

// requireOneOf returns a conversion that accepts only the known strings.
func requireOneOf(known ...string) func(any) (any, error) {
	return func(v any) (any, error) {
		if !slices.Contains(known, v.(string)) {
			return nil, fmt.Errorf("%q is not known; use one of %q", v, known)
		}
		return v, nil
	}
}

// requireEachOneOf is like requireOneOf, for a list.
func requireEachOneOf(known ...string) func(any) (any, error) {
	return func(v any) (any, error) {
		for _, element := range v.([]string) {
			if _, err := requireOneOf(known...)(element); err != nil {
				return nil, err
			}
		}
		return v, nil
	}
}

func toBytes(v any) (any, error)     { return parseSize(v, 1) }
func toMebibytes(v any) (any, error) { return parseSize(v, 1<<20) }

// trimByteUnit turns "512B" into "512". The log receivers support only the larger units.
func trimByteUnit(v any) (any, error) {
	if number, ok := strings.CutSuffix(fmt.Sprint(v), "B"); ok && strings.Trim(number, "0123456789") == "" {
		return number, nil
	}
	return v, nil
}

// parseSize parses a size such as "4MiB" and returns it in the given unit.
func parseSize(v any, unit units.Base2Bytes) (any, error) {
	n, err := units.ParseBase2Bytes(fmt.Sprint(v))
	if err != nil || n < 0 {
		return nil, fmt.Errorf(`%q is not a size; write for example "4MiB"`, v)
	}
	return int64(n / unit), nil
}

// negativeAsZero converts a negative cache size to 0, which means no limit. Upstream would use a
// nil cache.
func negativeAsZero(v any) (any, error) { return max(v.(int64), 0), nil }

func zeroAsOne(v any) (any, error) { return cmp.Or(v.(int64), 1), nil }

// toList wraps a value in a list.
func toList(v any) (any, error) { return []any{v}, nil }

// toStatementGroup wraps statements in a list with one group.
func toStatementGroup(v any) (any, error) { return []any{values{"statements": v}}, nil }

// parseSeverity returns the severity number for a decimal string or a level such as "INFO" or
// "WARN2".
func parseSeverity(v any) (any, error) {
	for n := range plog.SeverityNumberFatal4 + 1 {
		if strings.EqualFold(v.(string), n.String()) || v == strconv.Itoa(int(n)) {
			return int64(n), nil
		}
	}
	return nil, fmt.Errorf("%q is not a level; use TRACE, DEBUG, INFO, WARN, ERROR or FATAL", v)
}
