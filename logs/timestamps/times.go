// Package timestamps parses the timestamps of log lines, completes those without a year, and makes
// equal ones distinct. The formats are those of stage.timestamp: a name such as RFC3339 or UnixMs, or
// a layout of package time.
//
// A time without a zone is in the location of the format, or else in UTC. One without a
// year is in the past twelve months; see package timestamps. One without a date is the one
// closest to now. A time whose zone name is unknown or ambiguous is rejected.
package timestamps

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // for images that contain only the binary
)

// A Format parses timestamps. It is safe for concurrent use.
type Format struct {
	parse    func(text []byte) (ns int64, ok bool) // nil: layout is used
	layout   string
	location *time.Location // nil: UTC, except for the names of the local zone
	yearless bool           // the layout has a date, but no year
	dateless bool           // the layout has neither

	namesZone bool // see HasOnlyZoneName
}

// layouts holds the named layouts.
var layouts = map[string]string{
	"ANSIC":       time.ANSIC,
	"UnixDate":    time.UnixDate,
	"RubyDate":    time.RubyDate,
	"RFC822":      time.RFC822,
	"RFC822Z":     time.RFC822Z,
	"RFC850":      time.RFC850,
	"RFC1123":     time.RFC1123,
	"RFC1123Z":    time.RFC1123Z,
	"RFC3339":     time.RFC3339Nano,
	"RFC3339Nano": time.RFC3339Nano,
}

// NewFormat returns the format with a name or layout. location names a time zone; "" is none.
func NewFormat(format, location string) (*Format, error) {
	if format == "" {
		return nil, errors.New("format is empty: " +
			"use a name such as RFC3339 or Unix, or a layout such as 2006-01-02 15:04:05")
	}

	f := &Format{}
	if location != "" {
		zone, err := time.LoadLocation(location)
		if err != nil {
			return nil, fmt.Errorf("location %q is not a time zone: use a name such as Europe/Berlin", location)
		}
		f.location = zone
	}

	switch format {
	case "Unix":
		f.parse = parseSeconds
		return f, nil
	case "UnixMs":
		f.parse = newIntegerParser(int64(time.Millisecond))
		return f, nil
	case "UnixUs":
		f.parse = newIntegerParser(int64(time.Microsecond))
		return f, nil
	case "UnixNs":
		f.parse = newIntegerParser(1)
		return f, nil
	}

	f.layout = cmp.Or(layouts[format], format)
	f.namesZone = HasOnlyZoneName(f.layout)
	if f.layout == time.RFC3339Nano {
		f.parse = RFC3339
	}
	f.yearless, f.dateless = findMissingFields(f.layout)
	return f, nil
}

// findMissingFields reports whether a layout lacks the year, and whether it lacks the whole date.
// It compares the formatted dates of different years and months, all of which are Mondays.
func findMissingFields(layout string) (year, date bool) {
	day := time.Date(2001, 1, 1, 15, 4, 5, 0, time.UTC).Format(layout)
	year = day == time.Date(2007, 1, 1, 15, 4, 5, 0, time.UTC).Format(layout)
	return year, year && day == time.Date(2001, 2, 5, 15, 4, 5, 0, time.UTC).Format(layout)
}

// Coarse reports whether the format has neither a day nor an hour. This detects an unknown name
// such as ISO8601, which is treated as a layout.
func (f *Format) Coarse() bool {
	if f.parse != nil {
		return false
	}

	first := time.Date(2001, 1, 1, 15, 4, 5, 0, time.UTC)
	second := time.Date(2001, 1, 8, 3, 14, 25, 1, time.UTC)
	return first.Format(f.layout) == second.Format(f.layout)
}

// Parse returns the time in text, in ns since 1970. It returns now for a date without a year
// that is between 10 minutes and 26 hours ahead.
func (f *Format) Parse(text []byte, now time.Time) (ns int64, ok bool) {
	if f.parse != nil {
		return f.parse(text)
	}

	t, err := f.parseLayout(string(text))
	if err != nil {
		return 0, false
	}

	isZoneKnown := !f.namesZone || t.Location() == time.UTC || t.Location() == cmp.Or(f.location, time.Local)
	if isZoneKnown {
		t = f.completeDate(t, now)
	} else if t, ok = f.resolveZone(t, now); !ok {
		return 0, false
	}

	// A date some hours ahead comes from a wrong clock or zone. Receivers would reject
	// it both in the future and in the previous year.
	if f.yearless && !f.dateless && t.Sub(now) > MaxSkew {
		t = now
	}
	return unixNano(t)
}

// completeDate adds the year or the date to t, if the layout lacks it.
func (f *Format) completeDate(t, now time.Time) time.Time {
	switch {
	case f.dateless:
		y, m, d := now.In(t.Location()).Date()
		return findClosest(now, 1, func(i int) time.Time {
			return time.Date(y, m, d+i, t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), t.Location())
		})
	case f.yearless:
		return CompleteYear(t, t.Location(), now)
	}
	return t
}

// parseLayout parses text. It knows the zone names of the location, or else of the local zone.
func (f *Format) parseLayout(text string) (time.Time, error) {
	if f.location == nil {
		return time.Parse(f.layout, text)
	}
	return time.ParseInLocation(f.layout, text, f.location)
}

// findClosest returns the time among at(-n) … at(n) that is closest to now.
func findClosest(now time.Time, n int, at func(int) time.Time) time.Time {
	best := at(0)
	for i := -n; i <= n; i++ {
		if t := at(i); t.Sub(now).Abs() < best.Sub(now).Abs() {
			best = t
		}
	}
	return best
}

// unixNano is t.UnixNano, or false if that does not fit.
func unixNano(t time.Time) (int64, bool) {
	sec := t.Unix()
	const maxSec = math.MaxInt64/int64(time.Second) - 1
	if sec > maxSec || sec < -maxSec {
		return 0, false
	}
	return t.UnixNano(), true
}

// newIntegerParser returns a parser for an integer count of unit, which is in ns.
func newIntegerParser(unit int64) func([]byte) (int64, bool) {
	return func(text []byte) (int64, bool) {
		n, err := strconv.ParseInt(string(text), 10, 64)
		if err != nil || n > math.MaxInt64/unit || n < math.MinInt64/unit {
			return 0, false
		}
		return n * unit, true
	}
}

// parseSeconds reads a number of seconds, which may have a fraction.
func parseSeconds(text []byte) (int64, bool) {
	sec, fraction, _ := strings.Cut(string(text), ".")
	n, ok := newIntegerParser(int64(time.Second))([]byte(sec))
	if !ok {
		return 0, false
	}

	ns := int64(0)
	for i := range 9 {
		ns *= 10
		if i < len(fraction) {
			ns += int64(fraction[i] - '0')
		}
	}
	if strings.Trim(fraction, "0123456789") != "" {
		return 0, false
	}

	if strings.HasPrefix(sec, "-") {
		ns = -ns
	}
	return n + ns, true
}
