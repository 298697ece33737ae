package humanize

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// This file formats lists, numbers and times for use in English sentences.

// List joins names as in "a, b and c". It abbreviates a long list, and returns "nobody" for an
// empty one.
func List(names []string) string {
	switch n := len(names); {
	case n == 0:
		return "nobody"
	case n == 1:
		return names[0]
	case n > 5:
		return fmt.Sprintf("%s and %d more", strings.Join(names[:4], ", "), n-4)
	}

	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " and " + names[last]
}

// Verb returns the form of a verb that agrees with the number n.
func Verb(n int, singular, plural string) string {
	if n == 1 {
		return singular
	}
	return plural
}

// CountOf returns a number with its noun: "1 target", "2 targets".
func CountOf(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return Number(n) + " " + noun + "s"
}

// Number returns n with its digits in groups of three.
func Number(n int) string {
	text := strconv.Itoa(n)
	for at := len(text) - 3; at > 0 && text[at-1] != '-'; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}

// TimeInUTC formats the time of day in UTC, as in logs, because nodes may be in different time zones.
func TimeInUTC(t time.Time) string { return t.UTC().Format("15:04:05 MST") }
