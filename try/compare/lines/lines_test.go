package lines

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/try/compare"
)

const (
	second = int64(time.Second)
	start  = 1_800_000_000 * second
)

// A trial is a recorder and the receiver of the present collector.
type trial struct {
	*Recorder
	loki lokiModel
	end  int64
}

func newTrial(seconds int64) *trial {
	return &trial{Recorder: NewRecorder(nil), loki: lokiModel{maxEntries: 100}, end: start + seconds*second}
}

func (r *trial) deliver(s side, l compare.Line, at int64) {
	if s == theirs && at <= r.end {
		r.loki.lines = append(r.loki.lines, l)
	}
	if s == ours && start <= at && at <= r.end {
		r.addAt(l, at)
	}
}

// An edit changes line i of a side, and returns the number of its copies.
type edit func(s side, i int, l *compare.Line) int

// write delivers ten lines per second. The trial starts with line 0.
func (r *trial) write(change edit) *trial {
	for i := -100; int64(i)*second/10 < r.end-start; i++ {
		for _, s := range []side{ours, theirs} {
			at := start + int64(i)*second/10 + 12_345 + int64(s)*second/7
			l := compare.Line{Labels: labels.FromStrings("job", "app", "host", "a", "filename", "f"), Time: at, Text: fmt.Sprint("request ", i)}
			for range change(s, i, &l) {
				r.deliver(s, l, at)
			}
		}
	}
	return r
}

func (r *trial) finish(t *testing.T) compare.Section {
	slices.SortStableFunc(r.loki.lines, func(a, b compare.Line) int { return cmp.Compare(a.Time, b.Time) })
	o := serve(t, &r.loki)
	o.Start, o.End = time.Unix(0, start), time.Unix(0, r.end)
	o.Selector = r.selector
	return r.Compare(t.Context(), o)
}

// check expects the names of the differences, or else the verdict.
func check(t *testing.T, s compare.Section, want string) {
	t.Helper()
	var names []string
	for _, job := range s.Jobs {
		for _, d := range job.Differences {
			names = append(names, strings.TrimSpace(fmt.Sprint(d.Kind, " ", d.Name, d.Link)))
		}
	}

	verdict := compare.Report{Sections: []compare.Section{s}}.Judge()
	if got := cmp.Or(strings.Join(names, ", "), string(verdict)); got != want {
		t.Errorf("got %q, want %q: %+v", got, want, s)
	}
}

func on(changed side, change func(*compare.Line)) edit {
	return func(s side, _ int, l *compare.Line) int {
		if s == changed {
			change(l)
		}
		return 1
	}
}

func setLabel(name, value string) func(*compare.Line) {
	return func(l *compare.Line) { l.Labels = labels.NewBuilder(l.Labels).Set(name, value).Labels() }
}

func onBoth(change func(int, *compare.Line), next edit) edit {
	return func(s side, i int, l *compare.Line) int {
		change(i, l)
		return next(s, i, l)
	}
}

func keepAll(side, int, *compare.Line) int { return 1 }

func drop(from side, first, last int) edit {
	return func(s side, i int, _ *compare.Line) int {
		if s == from && first <= i && i <= last {
			return 0
		}
		return 1
	}
}

func TestDifferencesAreNamed(t *testing.T) {
	f := func(want string, change edit) {
		t.Helper()
		check(t, newTrial(15).write(change).finish(t), want)
	}

	f("equal", keepAll)
	f("equal", func(side, int, *compare.Line) int { return 2 })
	f("equal", onBoth(func(_ int, l *compare.Line) { setLabel("job", "")(l) }, keepAll))
	f("equal", onBoth(func(_ int, l *compare.Line) { l.Text += "\xff\xfe" }, keepAll))
	f("missing", drop(ours, 70, 70))
	f("missing", drop(ours, 70, 150))
	f("additional", drop(theirs, 70, 70))
	f("additional", drop(theirs, -100, 150))
	f("label service_name", on(ours, setLabel("service_name", "x")))
	f("tenant", on(ours, func(l *compare.Line) { l.Tenant = "7" }))
	f("text", on(ours, func(l *compare.Line) { l.Text += " ***" }))
	f("text "+sourcesLink, on(theirs, func(l *compare.Line) { l.Text += "\n" }))

	for _, s := range []side{ours, theirs} {
		f("label team", on(s, setLabel("team", "x")))
		f("label job", on(s, setLabel("job", "x")))
		f("label job", on(s, setLabel("job", "")))
		f("label host", on(s, setLabel("host", "x")))
		f("metadata id", on(s, func(l *compare.Line) { l.Metadata = labels.FromStrings("id", "1") }))
		f("time", on(s, func(l *compare.Line) { l.Time -= l.Time % second }))
		f("time", on(s, func(l *compare.Line) { l.Time -= l.Time % 1000 }))
		f("time", on(s, func(l *compare.Line) { l.Time -= 7200 * second }))
	}

	// One batch is read at a time that is round by chance.
	f("equal", on(theirs, func(l *compare.Line) {
		if l.Time > start {
			l.Time = max(l.Time, start+6*second)
		}
	}))

	repeat := func(_ int, l *compare.Line) { l.Text = "ping" }
	f("equal", onBoth(repeat, keepAll))
	f("missing", onBoth(repeat, drop(ours, 40, 110)))

	repeatSome := func(i int, l *compare.Line) {
		if i%2 == 0 {
			l.Text = "ping"
		}
	}
	f("equal", onBoth(repeatSome, keepAll))
	f("missing", onBoth(repeatSome, drop(ours, 70, 70)))
	f("additional", onBoth(repeatSome, drop(theirs, 70, 70)))

	parseOld := func(i int, l *compare.Line) { l.Time = start + int64(i/10-3600)*second }
	f("equal", onBoth(parseOld, keepAll))
	f("missing", onBoth(parseOld, drop(ours, 70, 70)))

	toJSON := func(i int, l *compare.Line) { l.Text = fmt.Sprintf(`{"n":%d,"o":{"a":[1, 2]},"host":"z"}`, i) }
	f("equal", onBoth(toJSON, keepAll))
	f("label job", onBoth(toJSON, on(ours, setLabel("job", "x"))))
}

func TestSelectorReplacesTheJobsAndHostsOfTheTrial(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		r := newTrial(15).write(keepAll)
		r.selector, _ = selector.Parse(text)
		for _, name := range []string{"host", "job"} {
			r.write(onBoth(func(_ int, l *compare.Line) { setLabel(name, "b")(l) }, drop(ours, 0, 150)))
		}

		section := r.finish(t)
		check(t, section, want)
		if !slices.Equal(section.OtherJobs, []string{"b"}) {
			t.Errorf("the other jobs are %q", section.OtherJobs)
		}
	}

	f("", "equal")
	f("job=app", "missing")
}

func TestSourcesWithoutOutputAreCompared(t *testing.T) {
	f := func(want string, source ...string) {
		t.Helper()
		r := newTrial(15).write(keepAll)
		r.write(onBoth(func(_ int, l *compare.Line) { setLabel("job", "dropped")(l) }, drop(ours, 0, 150)))
		r.AddSource(labels.FromStrings(source...))
		check(t, r.finish(t), want)
	}

	f("missing", "job", "dropped", "host", "a", "__meta_node", "n")
	f("equal", "job", "dropped", "host", "b")
	f("equal", "job", "dropped") // the lines may be those of another host
	f("equal", "job", "app")
}

func TestReceiverMayIgnoreTenants(t *testing.T) {
	r := newTrial(15).write(onBoth(func(i int, l *compare.Line) { l.Tenant = fmt.Sprint(i & 1) }, keepAll))
	r.loki.ignoresTenant = true
	check(t, r.finish(t), "equal")
}

func TestIncompleteResponsesAreNoDifference(t *testing.T) {
	r := newTrial(15).write(keepAll)
	r.loki.cutsResponses = true
	check(t, r.finish(t), "inconclusive")

	r = newTrial(15).write(onBoth(func(_ int, l *compare.Line) { l.Time = start }, keepAll))
	check(t, r.finish(t), "inconclusive")
}

func TestBothSidesKeepTheSameSample(t *testing.T) {
	f := func(want string, change edit) {
		t.Helper()
		r := newTrial(100)
		kept := r.sample
		kept.maxBytes = 50_000

		section := r.write(onBoth(func(i int, l *compare.Line) {
			l.Text = fmt.Sprintf(`{"n":%d,"id":"x","host":"a"}`, i)
			l.Metadata = labels.FromStrings("id", "x", "user", "y")
		}, change)).finish(t)
		check(t, section, want)

		if n := len(kept.listEntries()); n*entryBytes > kept.maxBytes || !strings.Contains(section.Notes[0], "sample") {
			t.Errorf("%d lines are kept, with the notes %q", n, section.Notes)
		}
	}

	f("equal", keepAll)
	f("missing", drop(ours, 400, 600))
}

// writeFile adds a file that exists for a while, and that each side discovers up to 10 s late.
func (r *trial) writeFile(random *rand.Rand, name string) {
	created := start - 20*second + random.Int64N(r.end-start+20*second)
	removed := created + random.Int64N(40*second)
	found := [2]int64{created + random.Int64N(10*second), created + random.Int64N(10*second)}
	if created < start {
		found[ours] = start + random.Int64N(second)
	}
	isParsed, isReplayed := random.IntN(2) == 0, random.IntN(3) == 0
	repeatedShare := random.IntN(4)
	delays := [2]int64{random.Int64N(second / 2), random.Int64N(second / 2)}

	for i, written := int64(0), created; written < removed; i, written = i+1, written+random.Int64N(2*second) {
		l := compare.Line{Labels: labels.FromStrings("job", "files", "filename", name), Text: fmt.Sprint("line ", i)}
		if random.IntN(3) < repeatedShare {
			l.Text = fmt.Sprint("ping ", random.IntN(3))
		}

		for _, s := range []side{ours, theirs} {
			at := max(written+delays[s], found[s]) + i
			l.Time = at
			if isParsed {
				l.Time = written - written%second
			}

			isSkipped := s == ours && created < start && written < found[ours]
			if at < removed && (isReplayed || !isSkipped) {
				r.deliver(s, l, at)
			}
		}
	}
}

func TestChurnNeitherCausesNorHidesDifferences(t *testing.T) {
	for seed := range uint64(30) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			r := newTrial(15 + random.Int64N(30))
			for i := range 15 {
				r.writeFile(random, fmt.Sprint(i))
			}

			if seed%2 == 0 {
				check(t, r.write(keepAll).finish(t), "equal")
			} else {
				check(t, r.write(drop(ours, 70, 70)).finish(t), "missing")
			}
		})
	}
}

func TestFieldsOfVictoriaLogsEqualTheirLine(t *testing.T) {
	f := func(text, fields string, want int) {
		t.Helper()
		row := `{"_time":"2027-01-01T07:51:16.4Z","_stream":"{h=\"x\\\"y\",job=\"a\"}","job":"a","m":"1",` + fields + "}\n"
		lines, err := decodeVictoriaPage([]byte(row))
		if err != nil {
			t.Fatal(err)
		}

		our := compare.Line{Labels: labels.FromStrings("h", `x"y`, "job", "a"), Metadata: labels.FromStrings("m", "1"), Text: text}
		pair := []*entry{{Line: our}, {Line: lines[0], side: theirs}}
		findFieldRoles(pair).normalise(pair)
		if got := comparePair(pair[0], pair[1]); len(got) != want {
			t.Errorf("%s has the differences %v, want %d", text, got, want)
		}
	}

	f(`{bad}`, `"_msg":"{bad}"`, 0)
	f(``, `"_msg":"missing _msg field; see"`, 0)
	f(` {"n":1.50,"o":{"b":true,"z":null},"a":[1, 2],"e":""}`, `"_msg":"missing _msg field","n":"1.50","o.b":"true","a":"[1,2]"`, 0)
	f(`{"message":"x"}`, `"_msg":"x"`, 0)
	f(`{"n":1}`, `"_msg":"{\"n\":1}"`, 0)
	f(`{"n":1}`, `"n":"2"`, 1)
	f(`x`, `"_msg":"x","id":"2"`, 1)
}

func TestProbeNamesTheRemedy(t *testing.T) {
	f := func(code int, body, want string) {
		t.Helper()
		o := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, code) }))
		if got := fmt.Sprint(Probe(t.Context(), o)); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}

	f(200, `{"status":"success"}`, "<nil>")
	f(200, `{"values":[]}`, "<nil>")
	f(401, "no org id", "<nil>")
	f(401, "wrong password", "use credentials")
	f(200, "<html>", "set --logs-url")
}

func TestLinksNameHeadings(t *testing.T) {
	for _, link := range []string{sourcesLink, stagesLink} {
		file, anchor, _ := strings.Cut(link, "#")
		page, err := os.ReadFile("../../../" + file)
		if !strings.Contains(strings.ToLower(string(page)), "# "+strings.ReplaceAll(anchor, "-", " ")+"\n") {
			t.Errorf("%s has no heading: %v", link, err)
		}
	}
}

func TestABurstInAFileThatStillExistsIsNoProofOfEquality(t *testing.T) {
	dir := t.TempDir()
	for path, want := range map[string]int{dir: 1, dir + "/gone": 0} {
		burst := &entry{Labels: labels.FromStrings("filename", path), side: theirs, isInner: true}
		if got := listUndecidedLogs([]*entry{burst}); len(got) != want {
			t.Errorf("%s: got %q", path, got)
		}
	}
}
