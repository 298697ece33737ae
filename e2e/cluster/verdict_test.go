package cluster

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/e2e/cluster/counts"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

type scrapesByTarget = map[string][]testbed.Scrape

// A production is the data that divvy must deliver.
type production struct {
	scrapes scrapesByTarget
	lines   map[string]int // number of lines by writer
}

// findBadSlots checks the slots of each target from its first scrape on.
func (p production) findBadSlots(until time.Time, c crash) (served int64, bad []string) {
	for target, scrapes := range p.scrapes {
		var slots testbed.Slots
		slots.AddTarget(scrapes, scrapeInterval, until)
		served += slots.Served

		for _, v := range slots.Violations {
			if !c.excusesSlot(v) {
				const format = "%s %s has %d scrapes, by %v; the previous one was by %s"
				bad = append(bad, fmt.Sprintf(format, formatTime(v.Slot), target, v.Scrapes, v.By[1:], v.By[0]))
			}
		}

		if slots.LongestGap > c.maxGap() {
			bad = append(bad, fmt.Sprintf("%s was not scraped for %s", target, slots.LongestGap))
		}
	}
	return served, bad
}

// findLostScrapes lists the served scrapes that the receiver has not stored, except excused ones.
func (p production) findLostScrapes(got counts.Received, isExcused func(string, testbed.Scrape) bool) (lost []string) {
	for target, scrapes := range p.scrapes {
		samples := map[uint64]counts.Sample{}
		for _, s := range got.Counters[target] {
			samples[s.Value] = s
		}

		for _, s := range scrapes {
			sample, hasArrived := samples[s.Seq]
			if sample.Written > 0 || isExcused(target, s) {
				continue
			}

			cause := "has not arrived"
			if hasArrived {
				cause = "was rejected by the receiver"
			}
			lost = append(lost, fmt.Sprintf("%s scrape %d of %s by %s %s", formatTime(s.Time), s.Seq, target, s.By, cause))
		}
	}
	return lost
}

// findSurplusSamples lists the staleness markers, and the samples that were accepted twice.
func findSurplusSamples(got counts.Received, c crash) (surplus []string) {
	for target, samples := range got.Counters {
		for _, s := range samples {
			switch {
			case s.Stale:
				surplus = append(surplus, fmt.Sprintf("%s %s has a staleness marker", formatTime(s.Time), target))
			case s.Written > 1 && !c.wasUndelivered(s.Time):
				const format = "%s scrape %d of %s was accepted %d times"
				surplus = append(surplus, fmt.Sprintf(format, formatTime(s.Time), s.Value, target, s.Written))
			}
		}
	}
	return surplus
}

// findLostLines lists the written lines that the receiver has not stored.
func (p production) findLostLines(got counts.Received) (lost []string) {
	for writer, written := range p.lines {
		var numbers []int
		for n := 1; n <= written; n++ {
			if got.Lines[writer][n] == 0 {
				numbers = append(numbers, n)
			}
		}

		if len(numbers) > 0 {
			lost = append(lost, fmt.Sprintf("%s: %s of %d", writer, formatRanges(numbers), written))
		}
	}
	return lost
}

// findDoubledLines lists the lines that are stored with several times, or that were sent again.
func findDoubledLines(got counts.Received, c crash) (doubled []string) {
	for writer, stored := range got.Lines {
		numbers := slices.Sorted(maps.Keys(stored))
		numbers = slices.DeleteFunc(numbers, func(n int) bool { return stored[n] == 1 })
		if len(numbers) > 0 {
			doubled = append(doubled, fmt.Sprintf("%s: %s are stored more than once", writer, formatRanges(numbers)))
		}
	}

	for _, resend := range got.Resent {
		if !c.excusesResend(resend) {
			const format = "%s %s sent %d lines again"
			doubled = append(doubled, fmt.Sprintf(format, formatTime(resend.Time), resend.From, resend.Lines))
		}
	}
	return doubled
}

// formatRanges writes ascending numbers as in "1-3, 7-7".
func formatRanges(numbers []int) string {
	var ranges []string
	first := 0
	for i, n := range numbers {
		if i+1 == len(numbers) || numbers[i+1] != n+1 {
			ranges = append(ranges, fmt.Sprintf("%d-%d", numbers[first], n))
			first = i + 1
		}
	}
	return strings.Join(ranges, ", ")
}
