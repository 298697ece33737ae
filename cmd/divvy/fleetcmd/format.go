package fleetcmd

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
)

// formatAgo returns the age of a past event, such as "3m ago"; "-" for the zero time. A time after
// now, which a peer's clock can cause, is "now".
func formatAgo(now, at time.Time) string {
	switch age := now.Sub(at); {
	case at.IsZero():
		return "-"
	case age < time.Second:
		return "now"
	default:
		return formatDuration(age.Truncate(time.Second)) + " ago"
	}
}

// formatScheduled is formatAgo for a time that may lie ahead, such as "in 4s".
func formatScheduled(now, at time.Time) string {
	if ahead := at.Sub(now); ahead >= time.Second {
		return "in " + formatDuration(ahead.Truncate(time.Second))
	}
	return formatAgo(now, at)
}

// formatDuration formats d compactly, in the most readable unit.
func formatDuration(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d < 0:
		return "-" + formatDuration(-d)
	case d == 0:
		return "0s"
	case d < time.Millisecond:
		return fmt.Sprintf("%dµs", d.Microseconds())
	case d < time.Second:
		return fmt.Sprintf("%dms", d.Milliseconds())
	case d < 10*time.Second:
		return strings.TrimSuffix(fmt.Sprintf("%.1f", math.Trunc(d.Seconds()*10)/10), ".0") + "s"
	case d < time.Minute:
		return fmt.Sprintf("%ds", int(d.Seconds()))
	case d < time.Hour:
		return fmt.Sprintf("%dm", int(d.Minutes()))
	case d < 10*time.Hour && d%time.Hour >= time.Minute:
		return fmt.Sprintf("%dh%dm", int(d.Hours()), int(d.Minutes())%60)
	case d < 2*day:
		return fmt.Sprintf("%dh", int(d.Hours()))
	default:
		return fmt.Sprintf("%dd", int(d/day))
	}
}

// formatCount returns n with its noun: "1 node", "1,234 nodes".
func formatCount(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return formatNumber(n) + " " + noun + "s"
}

// formatNumber returns n with its digits in groups of three.
func formatNumber(n int) string { return humanize.Count(int64(n)) }

// orDash returns text, or a dash for none.
func orDash(text string) string {
	if text == "" {
		return "-"
	}
	return text
}

// shortHash returns a prefix that is long enough to distinguish a few hashes.
func shortHash(hash string) string { return hash[:min(len(hash), 8)] }

// warnSilent names the nodes that did not respond, so that partial results are not mistaken for
// complete ones.
func (p printer) warnSilent(silent []fleet.Silent) {
	for _, s := range silent {
		where := s.Name
		if s.Addr != "" {
			where += " at " + s.Addr
		}
		p.printStyled(bad, "%s gave no answer (%s): its data is missing", where, s.Reason)
	}
}
