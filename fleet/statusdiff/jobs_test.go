package statusdiff

import (
	"strings"
	"testing"
)

const withJobs = `{"verdict": [], "problems": [
	{"code": "receiver-rejects", "severity": "lost", "component": "write.out", "status": 400, "reason": "too long", "runbook": "r"}],
"nodes": [{"name": "a", "flows": [], "jobs": [
	{"name": "shop", "component": "scrape.all", "up": 8},
	{"name": "pods", "app": "eu/cart", "component": "scrape.all", "up": 2},
	{"name": "pods", "app": "eu/mail", "component": "scrape.all", "up": 3},
	{"name": "web", "component": "file.all", "log": true, "up": 4},
	{"name": "cron", "component": "file.all", "log": true, "ofPod": true, "up": 5}]}]}`

func TestVanishedJobsAndNewReasonsFail(t *testing.T) {
	f := func(want string, edits ...string) {
		t.Helper()
		if got := listNew(t, withJobs, strings.NewReplacer(edits...).Replace(withJobs)); got != want {
			t.Errorf("after %q: got %q, want %q", edits, got, want)
		}
	}

	f("", `"up": 8`, `"up": 1`)
	f("", "scrape.all", "operator.all")
	f("", `"cron"`, `"web"`) // its pod has ended
	f("warning job-lost", `"web"`, `"cron"`)
	f("", `"up": 8`, `"up": 8, "emptied": 7`)
	f("warning job-lost", `"up": 8`, `"up": 8, "emptied": 8`)
	f("pending shop", `"up": 8`, `"unknown": 8`)
	f("warning job-lost", `"shop"`, `"pods"`)
	f("warning job-lost", "eu/cart", "eu/mail")
	f("warning job-lost", `"up": 4`, `"down": 1`)
	f("warning job-lost file.all", "file.all", "other.all")
	f("lost receiver-rejects write.out", "too long", "too many labels")
}

func TestIntendedRemovalPasses(t *testing.T) {
	before, _ := Parse([]byte(withJobs))
	after, _ := Parse([]byte(strings.NewReplacer(`"shop"`, `"pods"`, "eu/cart", "eu/mail").Replace(withJobs)))

	if got := Compare(before, after, "shop").New; len(got) != 1 || got[0].App != "eu/cart" {
		t.Errorf("with one of two removals: %+v", got)
	}
	if got := Compare(before, after, "shop", "cart").New; len(got) != 0 {
		t.Errorf("with both removals: %+v", got)
	}
}
