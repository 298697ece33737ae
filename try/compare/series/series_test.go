package series

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/try/compare"
)

func TestDifferencesAreNamed(t *testing.T) {
	f := func(scope, ours, theirs, want string) {
		t.Helper()
		w := newWorld(t, scope)
		w.tenant = "team"
		w.scrape(ours, theirs)
		w.check(want)
	}

	f("", "up a", "up b", "1 additional a; 1 missing b")
	f("", "up a", "", "2 additional i")
	f("", "up", "up vllm:tokens", "1 missing vllm:tokens")
	f("", "up a{x=1}", "up a{x=2}", "1 label x")
	f("", "up a{x=1} a{x=2}", "up a{y=1} a{y=2}", "2 label x, y")
	f("", "up a", "up{job=k} a{job=k}", "2 label job")
	f("", "up a", "up{instance=k} a{instance=k}", "2 label instance")
	f("", "up a", "up{c=1} a{c=1}", "2 label c")
	f("", "up{c=1}", "up", "1 label c")
	f("", "up{c=1}", "up{c=2} up{c=3}", "1 label c")
	f("", "up{c=1} a{c=1}", "up{c=1} up{c=2} a{c=2}", "1 additional a")
	f("", "up a", "up a{replica=1}", "1 label replica")
	f("", "up a{le=1.0}", "up a{le=1}", "1 label le "+boundsLink)
	f("", "up divvy_a", "up", "1 additional divvy_a "+ownMetricsLink)
	f("", "a{job=integrations/kubelet}", "", "1 additional a")
	f("job=j", "up a{job=k}", "up up{instance=k}", "1 missing k")
	f("x!=1", "up", "up a{job=k} b{x=1}", "1 missing a")
}

func TestOtherSourcesAreNoDifference(t *testing.T) {
	f := func(ours, theirs, remark string) {
		t.Helper()
		w := newWorld(t, "")
		w.scrape(ours, theirs)
		w.store(parseLabels("job:a"), 1, 1)
		w.store(parseLabels("job:a"), 61, 1)
		s := w.check("")
		if s.Jobs[0].Equal != 1 || !strings.Contains(fmt.Sprint(s.Notes, s.OtherJobs), remark) {
			t.Errorf("want an equal series and %q: %+v", remark, s)
		}
	}

	f("up", "up ALERTS recorded", "")
	f(`a{job="",instance=""}`, `a{job="",instance=""}`, "")
	f("up", "up up{job=k}", "[k]")
	f("up", "up up{instance=k}", `such as "k"`)
	f("up{__replica__=a}", "up", "__replica__")
	f("up", "up{tenant_id=a}", "tenant_id")
	f("a{c=1}", "a{c=1} a{c=2} b{c=2}", "other clusters")
	f("up", "up up{c=2} a{c=2}", "other clusters")
	f("a{instance=aggregated}", "a{instance=aggregated-vf7vjb5zk}", "")
}

func TestTargetsWithoutOutputAreCompared(t *testing.T) {
	f := func(job, theirs, want string) {
		t.Helper()
		w := newWorld(t, "")
		w.targets = []compare.Target{{Labels: parseLabels("instance=k,job=" + job)}, {Labels: parseLabels("job=j")}}
		w.scrape("up{cluster=own}", "up{cluster=own} "+theirs)
		w.check(want)
	}

	f("j", "", "")
	f("j", "up{instance=k} a{instance=k}", "2 missing k")
	f("dropped", "up{job=dropped,instance=k,cluster=own}", "1 missing k")
	f("dropped", "up{job=dropped,instance=k,cluster=other}", "")
	f("dropped", "up{job=dropped,instance=other}", "")

	renamed := newWorld(t, "")
	renamed.targets = []compare.Target{{Labels: parseLabels("job=old")}}
	renamed.scrape("up", "up up{job=old}")
	renamed.check("")
}

func TestTrialNeedsThreeScrapeIntervals(t *testing.T) {
	f := func(interval time.Duration, theirs, want string) {
		t.Helper()
		w := newWorld(t, "")
		w.targets = []compare.Target{{Labels: parseLabels("job=j"), Interval: interval}}
		w.record(parseLabels("up"), 10, 1)
		for name := range strings.FieldsSeq(theirs) {
			w.store(parseLabels(name), 20, 1)
		}
		w.check(want)
	}

	f(5*time.Minute, "up a", "error")
	f(5*time.Minute, "up", "error")
	f(time.Minute, "up a", "") // a pod with a short life
}

func TestCounterThatGrowsOnOneSideDiffers(t *testing.T) {
	w := newWorld(t, "")
	for at := 0; at < trialSeconds; at += 15 {
		for _, name := range []string{"a_total", "gauge"} {
			w.record(parseLabels(name), at, 0)
			w.store(parseLabels(name), at+9, float64(at))
		}

		w.record(parseLabels("late_total"), at, 0)
		w.store(parseLabels("late_total"), at+9, float64(at/165))
	}
	w.check("1 value a_total")
}

func TestOnlyConstantValuesAndTypesDiffer(t *testing.T) {
	w := newWorld(t, "")
	for at := 0; at < trialSeconds; at += 60 {
		w.store(parseLabels("noisy"), at-trialSeconds, float64(at))
	}
	for at := 0; at < trialSeconds; at += 60 {
		for _, name := range []string{"a", "noisy", "scrape_duration_seconds"} {
			w.record(parseLabels(name), at, 1)
			w.store(parseLabels(name), at+9, 2)
		}
		w.Add(compare.Sample{Labels: parseLabels("h"), Time: int64(trialStart+at) * 1000, IsHistogram: true})
		w.store(parseLabels("h"), at+9, 0)
	}
	w.check("1 value a; 1 value h")
}

func TestChurnNeitherCausesNorHidesDifferences(t *testing.T) {
	seeds := []uint64{495, 607, 1060, 1130} // own timestamps at the ends of a life
	for seed := range uint64(40) {
		seeds = append(seeds, seed)
	}

	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			choices := []int{1, 5, 15, 60, 120, 240}
			intervals := [2]int{choices[random.IntN(6)], choices[random.IntN(6)]}

			w := newWorld(t, []string{"", "job=j"}[seed%2])
			isPlanted := max(intervals[0], intervals[1]) < 60
			for pod := range 6 {
				simulatePod(w, random, pod, intervals, isPlanted && pod == 0)
			}

			switch {
			case len(w.jobs) == 0:
				w.check("error")
			case isPlanted:
				w.check("1 additional only0; 1 missing only1")
			default:
				w.check("")
			}
		})
	}
}

// simulatePod lets both collectors scrape a pod, each with one failure. Only pod 0 lives all the time.
func simulatePod(w *world, random *rand.Rand, pod int, intervals [2]int, isPlanted bool) {
	type life struct {
		labels                labels.Labels
		from, to, change, lag int
	}
	newLife := func(name string) life {
		from := random.IntN(300) - 120
		set := parseLabels(fmt.Sprintf("%s{instance=%d}", name, pod))
		return life{set, from, from + random.IntN(300), random.IntN(trialSeconds), 0}
	}

	up := newLife("up")
	if pod == 0 {
		up.from, up.to = -1000, 1000
	}
	lives := []life{newLife("lagging"), newLife("a"), newLife("b"), newLife("c"), newLife("d")}
	lives[0].lag = []int{0, 7, 600}[random.IntN(3)]

	for side, add := range []func(labels.Labels, int, float64){w.record, w.store} {
		interval := intervals[side]
		failure := random.IntN(trialSeconds)
		only := newLife(fmt.Sprint("only", side))
		for at := random.IntN(interval) - 300*side; at < trialSeconds; at += interval {
			if at < up.from || at > up.to {
				continue
			}
			if at <= failure && failure < at+interval {
				add(up.labels, at, 0)
				continue
			}

			add(up.labels, at, 1)
			if isPlanted {
				add(only.labels, at, 1)
			}
			for _, l := range lives {
				if l.from <= at && at <= l.to {
					add(l.labels, at-l.lag, float64(min(max(at-l.change, 0), 1)))
				}
			}
		}
	}
}

func TestIncompleteResponsesAreSplitOrFail(t *testing.T) {
	const empty = `"status":"success","data":{"resultType":"matrix","result":[]}}`
	f := func(limit int, overLimit http.HandlerFunc, want string) {
		t.Helper()
		w := newWorld(t, "")
		w.limit, w.overLimit = limit, overLimit
		for i := range 30 {
			w.scrape(fmt.Sprintf("a{x=é.%d}", i), fmt.Sprintf("a{x=é.%d} b{y=%d}", i, i))
		}
		w.check(want)
	}

	for _, h := range []http.HandlerFunc{
		respond(422, "too many samples"),
		respond(200, `{"warnings":["truncated"],`+empty),
		respond(200, `{"isPartial":true,`+empty),
	} {
		f(7, h, "30 missing b")
		f(0, h, "error")
	}
	f(7, respond(200, "{"+empty[:40]), "error")
}

func TestSamplingIsConsistentAndCoversAllJobs(t *testing.T) {
	for _, format := range []string{"a{instance=%d}", "a{id=%d}", "a%d"} {
		w := newWorld(t, "")
		w.freeBytes = 20_000
		for _, i := range rand.New(rand.NewPCG(1, 1)).Perm(1000) {
			w.scrape(fmt.Sprintf(format, i), fmt.Sprintf(format, i))
		}
		w.scrape("up{job=k}", "up{job=k} b{job=k}")

		s := w.check("1 missing b")
		job := s.Jobs[0]
		if job.Equal < 50 || job.Equal > 120 || job.Undecided > 0 || !strings.Contains(fmt.Sprint(s.Notes), "sampled") {
			t.Errorf("%s: %+v", format, s)
		}
	}
}

func TestHealthOfEveryTargetIsCompared(t *testing.T) {
	for _, scope := range []string{"", "job=j"} {
		w := newWorld(t, scope)
		w.freeBytes = 2000
		for i := range 99 {
			series := fmt.Sprintf("up{instance=%d} a{instance=%[1]d}", i)
			w.scrape(series, series)
		}
		w.scrape("", "up{instance=last} a{instance=last}")
		for at := 0; at < trialSeconds; at += 60 {
			w.record(parseLabels("up{instance=last}"), at, 0)
		}

		if s := w.check("1 value up"); s.Targets != 100 || s.HealthOnly < 80 || !s.IsSampled {
			t.Errorf("the extent is wrong: %+v", s)
		}
	}
}

func TestOnlyLossesOfEmbeddedExportersFail(t *testing.T) {
	f := func(target compare.Target, ours, theirs, want string, verdict compare.Verdict) {
		t.Helper()
		w := newWorld(t, "")
		w.targets = []compare.Target{target}
		w.scrape(ours, theirs)
		if got := (compare.Report{Sections: []compare.Section{w.check(want)}}).Judge(); got != verdict {
			t.Errorf("%s: the verdict is %s", want, got)
		}
	}

	embedded := compare.Target{Labels: parseLabels("job=j"), IsEmbedded: true}
	f(embedded, "up a", "up", "1 additional a "+exportersLink, compare.Equal)
	f(embedded, "up a{device_error=denied}", "up a", "1 label device_error "+exportersLink, compare.Equal)
	f(embedded, "up", "up a", "1 missing a", compare.Different)
	f(compare.Target{Labels: parseLabels("job=j"), IsLeftOut: true}, "up", "up a", "", compare.Inconclusive)
}

func TestATargetThatFailsOnlyInTheTrialDiffers(t *testing.T) {
	f := func(want string, health ...float64) {
		t.Helper()
		w := newWorld(t, "")
		w.targets = []compare.Target{{Labels: parseLabels("job=j"), IsDown: health[len(health)-1] == 0}}
		w.scrape("", "up")
		for i, v := range health {
			w.record(parseLabels("up"), 60*i, v)
		}
		w.check(want)
	}

	f("1 value up", 0)
	f("1 value up", 0, 0, 1)
	f("", 1, 1, 0)
}

func TestAnAbsentNaNIsUndecided(t *testing.T) {
	w := newWorld(t, "")
	w.scrape("up", "up")
	for at := 0; at < trialSeconds; at += 60 {
		w.record(parseLabels("idle"), at, math.NaN())
	}
	w.check("")
}

func TestATenantWithoutOutputIsCompared(t *testing.T) {
	w := newWorld(t, "job=j")
	w.tenant = "team"
	w.scrape("", "a")

	options := newOptions(w.serve)
	options.Tenants = []string{"team"}
	if s := w.Compare(t.Context(), options); len(s.Jobs) != 1 || s.Jobs[0].Missing != 1 {
		t.Errorf("got %+v", s)
	}
}

func TestProbeNamesARemedy(t *testing.T) {
	f := func(status int, body, want string) {
		t.Helper()
		if err := Probe(t.Context(), newOptions(respond(status, body))); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}

	f(200, `{"status":"success","data":{"resultType":"vector","result":[]}}`, "<nil>")
	f(401, "no org id", "<nil>")
	f(401, "", "credentials")
	f(404, "", "base URL")
	f(200, "<html>", "base URL")
}

func TestLinksLeadToHeadings(t *testing.T) {
	for _, link := range []string{ownMetricsLink, exportersLink, boundsLink} {
		file, anchor, _ := strings.Cut(link, "#")
		text, err := os.ReadFile("../../../" + file)
		if !strings.Contains(strings.ToLower(string(text)), "# "+strings.ReplaceAll(anchor, "-", " ")+"\n") {
			t.Errorf("%s does not exist: %v", link, err)
		}
	}
}
