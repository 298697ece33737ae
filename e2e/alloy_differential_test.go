package e2e

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/divvy-collector/divvy/testkit/receivers/loki"
)

var (
	firstSeed = flag.Int("first-seed", 0, "of the pipelines that are compared with Alloy")
	seedCount = flag.Int("seeds", 2000, "pipelines that are compared with Alloy")
)

// seedsPerProcess keeps the time that Alloy needs to load a configuration within a few seconds.
const seedsPerProcess = 250

// Generated pipelines of stages, inside nested modules, send the same lines, times, labels, metadata and tenants
// in Alloy and in divvy. The generator avoids the differences in docs/differences.md.
func TestAlloySendsTheSameLinesFromGeneratedPipelines(t *testing.T) {
	if *alloy == "" {
		t.Skip("needs Grafana Alloy's program: -alloy, or make long ALLOY=PROGRAM")
	}

	for first := *firstSeed; first < *firstSeed+*seedCount; first += seedsPerProcess {
		t.Run(strconv.Itoa(first), func(t *testing.T) {
			pipelines := map[string]generatedPipeline{}
			for seed := first; seed < min(first+seedsPerProcess, *firstSeed+*seedCount); seed++ {
				pipelines[strconv.Itoa(seed)] = generatePipeline(seed)
			}

			withAlloy := startPipelines(t, *alloy, pipelines)
			withDivvy := startPipelines(t, "", pipelines)
			awaitLastLines(withAlloy, withDivvy)

			want, got := withAlloy.groupLinesBySeed(), withDivvy.groupLinesBySeed()
			if len(want) < len(pipelines)*3/4 {
				t.Errorf("only %d of %d pipelines have sent lines", len(want), len(pipelines))
			}
			for seed, p := range pipelines {
				if !slices.Equal(want[seed], got[seed]) {
					t.Errorf("seed %s:\n%s\nonly Alloy: %s\nonly divvy: %s",
						seed, p.stages, findFirstMissing(want[seed], got[seed]), findFirstMissing(got[seed], want[seed]))
				}
			}
		})
	}
}

func findFirstMissing(lines, from []string) string {
	for _, line := range lines {
		if !slices.Contains(from, line) {
			return line
		}
	}
	return "none"
}

// startPipelines runs the pipelines in a program; empty: the binary under test.
func startPipelines(t *testing.T, program string, pipelines map[string]generatedPipeline) *logFixture {
	const century = 100 * 365 * 24 * time.Hour
	l := newLogFixture(t, loki.Config{MaxAge: century, MaxBehind: century, Streams: 1 << 20})
	for i, line := range generatedInput {
		l.appendToFile("input.log", fmt.Sprintf("%d %s\n", 1_700_000_000+i, line))
	}

	var config strings.Builder
	fmt.Fprintf(&config, "loki.write \"out\" {\nendpoint { url = \"http://%s:23100/loki/api/v1/push\" }\n}\n", l.host)
	for _, p := range pipelines {
		config.WriteString(p.text)
	}
	l.configure(config.String())

	l.program = program
	l.args = []string{"--stability.level=experimental", "--disable-reporting"}
	l.env = []string{"INPUT=" + l.path("input.log")}
	l.start()
	return l
}

// awaitLastLines waits until both receivers have been quiet for longer than a batch and a multiline block wait.
// A final line could not mark the end, because a pipeline may drop it.
func awaitLastLines(a, b *logFixture) {
	requests, changed := 0, time.Now()
	a.waitUntil(2*time.Minute, "all lines have arrived", func() bool {
		if n := a.loki.Requests() + b.loki.Requests(); n != requests {
			requests, changed = n, time.Now()
		}
		return a.loki.Requests() > 0 && b.loki.Requests() > 0 && time.Since(changed) > 4*time.Second
	})
}

// groupLinesBySeed returns the sorted descriptions of the received lines. Like Loki, it ignores empty labels.
func (l *logFixture) groupLinesBySeed() map[string][]string {
	bySeed := map[string][]string{}
	for _, line := range l.loki.Lines() {
		stream, err := parser.NewParser(parser.Options{}).ParseMetric(line.Labels)
		l.must(err)

		seed := stream.Get("seed")
		text := fmt.Sprintf("%s %s tenant=%q", formatLokiLine(line), labels.NewBuilder(stream).Del("seed").Labels(), line.Tenant)
		bySeed[seed] = append(bySeed[seed], text)
	}

	for _, lines := range bySeed {
		slices.Sort(lines)
	}
	return bySeed
}
