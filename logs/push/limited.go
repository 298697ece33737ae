package push

import (
	"regexp"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/deliver/queue"
)

var (
	// limitedStream matches the stream in Loki's response to a stream above its rate limit. Long labels are
	// cut off with the response.
	limitedStream = regexp.MustCompile(`(?i)per stream rate limit exceeded[^{]*\{((?:` + labelPair.String() + `,? ?)*)`)

	labelPair = regexp.MustCompile(`\w+="(?:[^"\\…]|\\.)*"`)
)

// findLimitedStream returns the stream of recs that a response names as above its rate limit, or 0. If
// the name fits several, it is the largest.
func (e *endpoint) findLimitedStream(recs []queue.Record, text string) (limited uint64) {
	match := limitedStream.FindStringSubmatch(text)
	if match == nil {
		return 0
	}
	named := labelPair.FindAllString(match[1], -1)

	pieces, _ := e.Cut(recs) // without them the whole tenant waits
	sizes := map[uint64]int{}
	for _, p := range pieces {
		line := p.Of.(decodedLine)
		if !hasLabels(line.labels, named) {
			continue
		}

		sizes[p.Series] += len(line.entry)
		if sizes[p.Series] > sizes[limited] {
			limited = p.Series
		}
	}
	return limited
}

// hasLabels reports whether the labels of a stream have all pairs, except for those that Loki has added.
func hasLabels(stream string, pairs []string) bool {
	return !slices.ContainsFunc(pairs, func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		mayBeAdded := name == "service_name" || strings.HasPrefix(name, "__")
		isAdded := mayBeAdded && !strings.Contains(stream, name+"=")
		return !isAdded && !strings.Contains(stream, pair)
	})
}
