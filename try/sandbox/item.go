package sandbox

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/divvy-collector/divvy/telemetry"
)

// An Item is a line, span, log record or data point at the end of a replay.
type Item struct {
	Text   string
	Stream telemetry.Labels // of a line

	// Keys identify the item in another replay of the sample, even if it is modified. They are an ID,
	// the time in the sample, which survives a conversion between lines and OTLP, and the name or
	// body. The first key that two items both have decides whether they are the same.
	Keys [3]string

	meta   telemetry.Labels // of a line
	timeNs int64            // of a line; 0: it comes from the clock
}

// The fields of a flattened item that make up its keys.
var (
	idField   = regexp.MustCompile(` (?:spanId|observedTimeUnixNano)="\w+"`)
	timeField = regexp.MustCompile(` timeUnixNano="(\d+)"`)
	nameField = regexp.MustCompile(` (?:name|body)="(?:[^"\\]|\\.)*"`)
)

// newOTLPItem returns the item with the given flattened text.
func (r *recorder) newOTLPItem(text string) Item {
	var ns int64
	if match := timeField.FindStringSubmatch(text); match != nil {
		ns, _ = strconv.ParseInt(match[1], 10, 64)
	}

	// The log records of a span share its ID.
	id := idField.FindString(text)
	if strings.HasPrefix(id, " spanId") && !strings.HasPrefix(text, "span ") {
		id = ""
	}
	return Item{Text: text, Keys: [3]string{id, r.formatTimeKey(ns), nameField.FindString(text)}}
}

func (r *recorder) formatTimeKey(ns int64) string {
	if !r.sampledTimes[ns] {
		return ""
	}
	return formatKey(ns)
}

func formatKey(n int64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatInt(n, 10)
}

// requestTime matches a time in OTLP's JSON.
var requestTime = regexp.MustCompile(`"(\w+)UnixNano":"(\d+)"`)

// separateTimes returns a copy of s in which equal times of lines, log records and data points are
// nanoseconds apart, so that they identify the items. It also returns all times of that copy.
func (s Sample) separateTimes() (Sample, map[int64]bool) {
	times := map[int64]bool{}
	offsets := map[int64]int64{}
	findUnused := func(ns int64) int64 {
		for times[ns+offsets[ns]] {
			offsets[ns]++
		}
		return ns + offsets[ns]
	}

	s.Lines = slices.Clone(s.Lines)
	for i, line := range s.Lines {
		s.Lines[i].Time = findUnused(line.Time)
		times[s.Lines[i].Time] = true
	}

	s.Requests = slices.Clone(s.Requests)
	for i, request := range s.Requests {
		s.Requests[i].JSON = requestTime.ReplaceAllStringFunc(request.JSON, func(field string) string {
			match := requestTime.FindStringSubmatch(field)
			ns, err := strconv.ParseInt(match[2], 10, 64)
			if err != nil {
				return field
			}

			if match[1] == "time" || match[1] == "observedTime" {
				ns = findUnused(ns)
			}
			times[ns] = true
			return fmt.Sprintf(`"%sUnixNano":"%d"`, match[1], ns)
		})
	}
	return s, times
}
