// Package humanize formats times, durations and numbers for quick reading: short, usually with at most
// three digits, and with a unit. It also forms lists and plurals for sentences.
//
//	Ago(now, t)      3 s ago, in 12 s, never
//	Span(d)          850 µs, 12 ms, 3.2 s, 5 min, 2 h 5 min, 3 d 4 h
//	Count(n)         10,234
//	Short(f)         1.2k, 34M
//	Rate(f)          1.2k/s
//	Bytes(n)         43 MiB
//	Percent(f)       +12 %
//	Clock(now, t)    14:02:10, Nov 21 14:02, 2025-11-21 14:02
//	Stamp(t)         2026-11-22 14:02:10.123 UTC
//
// Callers should show the full value in a tooltip, using Stamp or the plain number.
//
// All functions are pure; the current time is an argument. Times are in UTC, as in logs, because
// the nodes and users of one fleet are in many time zones.
package humanize

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// Ago returns how long t is before or after now, or "never" for the zero time.
func Ago(now, t time.Time) string {
	switch d := now.Sub(t); {
	case t.IsZero():
		return "never"
	case d.Abs() < 500*time.Millisecond:
		return "now"
	case d < 0:
		return "in " + coarseSpan(-d)
	default:
		return coarseSpan(d) + " ago"
	}
}

// coarseSpan is like Span, with a resolution of one second.
func coarseSpan(d time.Duration) string {
	if d < time.Minute {
		return fmt.Sprintf("%d s", int(d.Seconds()+0.5))
	}
	return Span(d)
}

// Span formats d in the one or two most suitable units.
func Span(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d < 0:
		return "−" + Span(d.Abs())
	case d == 0:
		return "0 s"
	case d < time.Millisecond:
		return fmt.Sprintf("%d µs", d.Microseconds())
	case d < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	case d < 10*time.Second:
		return strconv.FormatFloat(math.Trunc(d.Seconds()*10)/10, 'f', -1, 64) + " s"
	case d < time.Minute:
		return fmt.Sprintf("%d s", int(d.Seconds()))
	case d < time.Hour:
		return fmt.Sprintf("%d min", int(d.Minutes()))
	case d < day:
		return joinUnits(int(d.Hours()), "h", int(d.Minutes())%60, "min")
	default:
		return joinUnits(int(d/day), "d", int(d.Hours())%24, "h")
	}
}

// joinUnits formats a value such as "2 h 5 min", omitting the small unit if it is zero.
func joinUnits(large int, unit string, small int, smallUnit string) string {
	if small == 0 {
		return fmt.Sprintf("%d %s", large, unit)
	}
	return fmt.Sprintf("%d %s %d %s", large, unit, small, smallUnit)
}

// Count returns n with its digits in groups of three.
func Count(n int64) string {
	var b strings.Builder
	digits, isNegative := strings.CutPrefix(strconv.FormatInt(n, 10), "-")
	if isNegative {
		b.WriteString("−")
	}

	for i, d := range digits {
		if i > 0 && (len(digits)-i)%3 == 0 {
			b.WriteByte(',')
		}
		b.WriteRune(d)
	}
	return b.String()
}

// Short formats f with at most three digits and an SI prefix.
func Short(f float64) string {
	if f < 0 {
		return "−" + Short(-f)
	}
	n, unit := scaleToUnit(f, 1000, []string{"", "k", "M", "G", "T", "P"})
	return n + unit
}

// Rate is like Short, with the suffix "/s".
func Rate(perSecond float64) string { return Short(perSecond) + "/s" }

// Bytes returns n in binary units.
func Bytes(n int64) string {
	number, unit := scaleToUnit(float64(n), 1024, []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB"})
	return number + " " + unit
}

// scaleToUnit divides f by step until it has at most three integer digits or the last unit is
// reached. Values below 10 keep one decimal.
func scaleToUnit(f, step float64, units []string) (number, unit string) {
	i := 0
	for i+1 < len(units) && math.Round(f) >= min(step, 1000) {
		f /= step
		i++
	}

	if f < 9.95 {
		return strings.TrimSuffix(strconv.FormatFloat(f, 'f', 1, 64), ".0"), units[i]
	}
	return strconv.FormatFloat(f, 'f', 0, 64), units[i]
}

// Percent formats a fraction as a signed percentage, such as +12 %.
func Percent(fraction float64) string {
	n := math.Round(fraction * 100)
	switch {
	case n < 0:
		return fmt.Sprintf("−%.0f\u00a0%%", -n)
	case n > 0:
		return fmt.Sprintf("+%.0f\u00a0%%", n)
	default:
		return "±0\u00a0%"
	}
}

// Clock formats t in the time zone of now, omitting the date or year if it is the current one. It
// returns "" for the zero time.
func Clock(now, t time.Time) string {
	t = t.In(now.Location())
	switch {
	case t.IsZero():
		return ""
	case t.YearDay() == now.YearDay() && t.Year() == now.Year():
		return t.Format("15:04:05 MST")
	case t.Year() == now.Year():
		return t.Format("Jan 2 15:04 MST")
	default:
		return t.Format("2006-01-02 15:04 MST")
	}
}

// Stamp returns t to the millisecond; "" for the zero time.
func Stamp(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format("2006-01-02 15:04:05.000 UTC")
}
