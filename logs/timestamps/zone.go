package timestamps

import (
	"regexp"
	"strconv"
	"strings"
	"time"
)

// ZoneOffsets returns the UTC offsets that a zone name such as CEST, +03 or GMT-5 may have, or nil
// if it is unknown. The caller must not modify them.
func ZoneOffsets(name string) []time.Duration {
	if offsets, ok := zoneOffsets[name]; ok {
		return offsets
	}

	hours, err := strconv.Atoi(strings.TrimPrefix(name, "GMT"))
	if err != nil {
		return nil
	}
	return []time.Duration{time.Duration(hours) * time.Hour}
}

// HasOnlyZoneName reports whether a layout of Go or strptime has the name of a zone, but not its offset.
func HasOnlyZoneName(layout string) bool {
	hasOffset := strings.Contains(layout, "-07") || strings.Contains(layout, "Z07") || strptimeOffset.MatchString(layout)
	hasName := strings.Contains(layout, "MST") || strings.Contains(layout, "%Z")
	return hasName && !hasOffset
}

// strptimeOffset matches the directives for an offset in the Collector's dialect.
var strptimeOffset = regexp.MustCompile(`%[zwijk]`)

// ApplyGMTOffset corrects a time that package time has parsed with a layout that has only the name of a zone.
// It reads a time in a zone such as GMT+3 as UTC, although it gives the result the right zone.
func ApplyGMTOffset(t time.Time) time.Time {
	name, seconds := t.Zone()
	if !strings.HasPrefix(name, "GMT") {
		return t
	}
	return t.Add(-time.Duration(seconds) * time.Second)
}

// NamesZone reports whether times of this format give their zone only by name.
func (f *Format) NamesZone() bool { return f.namesZone }

// resolveZone returns the time that t means, whose zone name package time does not know and has
// read as UTC. An ambiguous name is resolved only if one of its meanings is the present.
func (f *Format) resolveZone(t, now time.Time) (_ time.Time, ok bool) {
	name, _ := t.Zone()
	offsets := ZoneOffsets(name)
	for _, offset := range offsets {
		zone := time.FixedZone(name, int(offset/time.Second))
		candidate := f.completeDate(t.Add(-offset).In(zone), now)
		if len(offsets) == 1 || candidate.Sub(now).Abs() <= MaxSkew {
			return candidate, true
		}
	}
	return time.Time{}, false
}

// zoneOffsets maps common zone abbreviations to their UTC offsets. Some are ambiguous.
var zoneOffsets = map[string][]time.Duration{
	"ACDT": {630 * time.Minute},
	"ACST": {570 * time.Minute},
	"ADT":  {-3 * time.Hour},
	"AEDT": {11 * time.Hour},
	"AEST": {10 * time.Hour},
	"AKDT": {-8 * time.Hour},
	"AKST": {-9 * time.Hour},
	"AST":  {-4 * time.Hour, 3 * time.Hour},
	"AWST": {8 * time.Hour},
	"BRT":  {-3 * time.Hour},
	"BST":  {time.Hour},
	"CDT":  {-5 * time.Hour},
	"CEST": {2 * time.Hour},
	"CET":  {time.Hour},
	"CST":  {-6 * time.Hour, 8 * time.Hour},
	"EDT":  {-4 * time.Hour},
	"EEST": {3 * time.Hour},
	"EET":  {2 * time.Hour},
	"EST":  {-5 * time.Hour},
	"GMT":  {0},
	"HKT":  {8 * time.Hour},
	"HST":  {-10 * time.Hour},
	"ICT":  {7 * time.Hour},
	"IDT":  {3 * time.Hour},
	"IST":  {time.Hour, 2 * time.Hour, 330 * time.Minute},
	"JST":  {9 * time.Hour},
	"KST":  {9 * time.Hour},
	"MDT":  {-6 * time.Hour},
	"MEST": {2 * time.Hour},
	"MESZ": {2 * time.Hour},
	"MET":  {time.Hour},
	"MEZ":  {time.Hour},
	"MSK":  {3 * time.Hour},
	"MST":  {-7 * time.Hour},
	"NDT":  {-150 * time.Minute},
	"NST":  {-210 * time.Minute},
	"NZDT": {13 * time.Hour},
	"NZST": {12 * time.Hour},
	"PDT":  {-7 * time.Hour},
	"PKT":  {5 * time.Hour},
	"PST":  {-8 * time.Hour, 8 * time.Hour},
	"SAST": {2 * time.Hour},
	"SGT":  {8 * time.Hour},
	"UTC":  {0},
	"WEST": {time.Hour},
	"WET":  {0},
	"WIB":  {7 * time.Hour},
}
