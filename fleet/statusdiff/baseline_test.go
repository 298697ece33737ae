package statusdiff

import (
	"fmt"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

// faulty is the status of a fleet with lasting faults.
const faulty = `{"verdict": [], "problems": [
	{"code": "fails", "severity": "lost", "component": "receive.in", "runbook": "f", "nodes": ["a"]},
	{"code": "receiver-failing", "severity": "delayed", "component": "write.out", "endpoint": "old", "status": 503, "runbook": "r", "nodes": ["b"]},
	{"code": "node-gone", "endpoint": "c", "nodes": ["c"], "severity": "warning", "runbook": "n"},
	{"code": "component-unhealthy", "severity": "warning", "count": 20, "component": "file.app", "runbook": "i"},
	{"code": "targets-down", "severity": "warning", "about": "targets", "runbook": "t"}],
"nodes": [{"name": "b", "flows": []}, {"name": "a",
	"config": {"components": {"scrape.shop": "", "file.app": "", "process.app": "", "receive.in": "", "write.out": ""}},
	"load": {"failing": 2}, "down": [{"job": "scrape.shop", "count": 2}],
	"targets": [{"component": "scrape.shop", "count": 40}],
	"flows": [
		{"component": "scrape.shop", "role": "source", "unit": "samples", "in": {"settled": 1000}},
		{"component": "scrape.shop", "role": "source", "unit": "scrapes", "out": {"settled": 8}, "lost": 0.4},
		{"component": "file.app", "role": "source", "unit": "lines", "in": {"usual": 9, "settled": 51}},
		{"component": "process.app", "role": "processor", "unit": "lines", "in": {"usual": 9, "settled": 52}, "out": {"usual": 9, "settled": 30}},
		{"component": "receive.in", "role": "source", "unit": "spans", "in": {"settled": 77}, "lost": 1}]}]}`

// listNew compares two statuses, and returns the new problems.
func listNew(t *testing.T, before, after string) string {
	t.Helper()
	old, err := Parse([]byte(before))
	if err != nil {
		t.Fatal(err)
	}
	current, err := Parse([]byte(after))
	if err != nil {
		t.Fatal(err)
	}

	var list []string
	result := Compare(old, current)
	for _, id := range result.Pending {
		list = append(list, "pending "+id)
	}
	for _, p := range result.New {
		list = append(list, strings.TrimSpace(fmt.Sprintf("%s %s %s", p.Severity, p.Code, p.Component)))
	}
	return strings.Join(list, "; ")
}

func TestOnlyNewAndWorseProblemsCount(t *testing.T) {
	f := func(want string, edits ...string) {
		t.Helper()
		after := strings.NewReplacer(edits...).Replace(faulty)
		if after == faulty {
			t.Fatalf("%q changes nothing", edits)
		}
		if got := listNew(t, faulty, after); got != want {
			t.Errorf("after %q: got %q, want %q", edits, got, want)
		}
	}

	f("", "scrape.shop", "module.m/scrape.store", "receive.in", "receive.otlp")
	f("", "503", "502")
	f("", `["a"]`, `["a", "b"]`)
	f("", `["c"], "severity": "warning"`, `["c"], "severity": "lost"`)
	f("", `"count": 20`, `"count": 22`)
	f("", `"lost": 1`, `"lost": 1.5`)
	f("delayed receiver-failing write.out", "503", "401")
	f("delayed receiver-failing write.out", `"old"`, `"main"`)
	f("delayed receiver-failing write.out", `["b"]`, `["a", "b"]`)
	f("lost receiver-failing write.out", "delayed", "lost")
	f("warning node-gone", `"c"`, `"d"`)
	f("warning component-unhealthy file.app", `"count": 20`, `"count": 23`)
	f("warning component-unhealthy file.app", `"count": 20`, `"count": 0`)
	f("warning component-unhealthy file.app", `"count": 20`, `"count": 1, "nodes": ["a", "b"]`)
	f("lost fails receive.in", `"lost": 1`, `"lost": 3`)
	f("warning targets-down", `"failing": 2`, `"failing": 3`)
	f("warning targets-down", `"job": "scrape.shop"`, `"job": "db"`)

	f("", "1000", "250")
	f("", "77", "0") // it was a burst
	f("", `"process.app": "", `, "", "52", "0")
	f("", `"count": 40}`, `"count": 10}, {"component": "scrape.split", "count": 30}`)
	f("warning volume-collapsed scrape.shop", "1000", "100")
	f("warning volume-collapsed scrape.shop", "40", "20")
	f("warning volume-multiplied scrape.shop", "1000", "6000")
	f("lost volume-collapsed file.app", "51", "0", "52", "0")
	f("lost volume-collapsed file.new", "file.app", "file.new", "51", "0")
	f("warning volume-collapsed file.app", `"file.app": "", `, "", "51", "0")
	f("lost volume-collapsed process.app", "30", "0")
	f("lost volume-collapsed scrape.shop", `"settled": 8}`, `"settled": 0}`)
}

func TestIncompleteRatesOfABaselineAreLowerBounds(t *testing.T) {
	f := func(want string, edits ...string) {
		t.Helper()
		if got := listNew(t, strings.NewReplacer(edits...).Replace(faulty), faulty); got != want {
			t.Errorf("before %q: got %q, want %q", edits, got, want)
		}
	}

	f("", "1000", "50", `"settled": 8}`, `"settled": 0}`) // the targets were down
	f("", `{"settled": 1000}`, `{"rate": 50}, "settling": true`)
	f("warning volume-collapsed scrape.shop", `{"settled": 1000}`, `{"rate": 9000}, "settling": true`)
	f("pending file.app", `"settled": 51`, `"settled": 900, "pause": 40000000000`)
}

func TestBaselineOfAnOlderBuildHasTheSameProblems(t *testing.T) {
	older := strings.NewReplacer(`"code"`, `"x"`, `"endpoint"`, `"x"`, `"flows"`, `"x"`).Replace(faulty)
	if got := listNew(t, older, faulty); got != "" {
		t.Errorf("after an upgrade: got %q", got)
	}
	if got := listNew(t, faulty, older); got != "" {
		t.Errorf("after a rollback: got %q", got)
	}
}

func TestParseAcceptsOnlyAStatus(t *testing.T) {
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(faulty)
	for _, text := range []string{utf16, "\ufeff" + faulty} {
		if _, err := Parse([]byte(text)); err != nil {
			t.Error(err)
		}
	}

	for _, text := range []string{"\n", "all is well", "{}", "[]", `{"nodes": [{}]}`, faulty[:100]} {
		if _, err := Parse([]byte(text)); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestLossesOfAllNodesAreSummed(t *testing.T) {
	const flow = `"flows": [{"component": "receive.in", "role": "source", "unit": "spans", "in": {"settled": 77}, "lost": %d}]`
	withLoss := func(rate int) string { return strings.Replace(faulty, `"flows": []`, fmt.Sprintf(flow, rate), 1) }

	if got := listNew(t, withLoss(9), withLoss(9)); got != "" {
		t.Errorf("an unchanged loss is %q", got)
	}
	if got, want := listNew(t, withLoss(1), withLoss(9)), "lost fails receive.in"; got != want {
		t.Errorf("a higher loss on the first node is %q, want %q", got, want)
	}
}

func TestGrowthWithoutAJobCoversAnyJob(t *testing.T) {
	withJob := func(job string) string {
		return strings.Replace(faulty, `"code": "fails"`, `"code": "grows", "job": "`+job+`"`, 1)
	}

	if got := listNew(t, withJob(""), withJob("shop")); got != "" {
		t.Errorf("after an upgrade: got %q", got)
	}
	if got, want := listNew(t, withJob("db"), withJob("shop")), "lost grows receive.in"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
