package selector

import (
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
)

func TestParseAcceptsPromQLSyntax(t *testing.T) {
	set := labels.FromStrings("__name__", "up", "job", "api", "env", "prod-1", "quote", `a"b`)
	f := func(selector string, want bool) {
		t.Helper()
		list, err := Parse(selector)
		if err != nil {
			t.Errorf("%s: %v", selector, err)
			return
		}
		if got := list.Matches(set); got != want {
			t.Errorf("%s selects: %t; want %t", selector, got, want)
		}
	}
	f(``, true)
	f(`{}`, true)
	f(`{job="api"}`, true)
	f(`{job="api",}`, true)
	f(` { job = "api" , env =~ "prod-.*" } `, true)
	f(`{job!="api"}`, false)
	f(`{env=~"prod"}`, false) // anchored
	f(`{env!~"test.*"}`, true)
	f(`{missing=""}`, true)
	f("{quote=`a\"b`}", true)
	f(`{quote="a\"b"}`, true)
	f(`{quote='a"b'}`, true)
	f(`job=api`, true)
	f(`job=api,env=~prod-[0-9]`, true)
	f(`job="api",env="other"`, false)
	f(`{quote='a\"b'}`, true)
	f(`{"job"="api"}`, true)
	f(`up`, true)
	f(`down`, false)
	f(`up{job="api"}`, true)
	f(`up {job="web"}`, false)
	f(`{"up", job="api"}`, true)
	f(`{job="api","u.p"}`, false)
	f(`up{}`, true)
	f(`{'up',}`, true)
	f("{`up`, `job`='api', 'a.b'!=`c`,}", true)
}

func TestParseAcceptsInformalSyntax(t *testing.T) {
	set := labels.FromStrings("job", "api", "env", "prod", "note", "the “best”")
	f := func(selector string, want bool) {
		t.Helper()
		list, err := Parse(selector)
		if err != nil {
			t.Errorf("%s: %v", selector, err)
			return
		}
		if got := list.Matches(set); got != want {
			t.Errorf("%s selects: %t; want %t", selector, got, want)
		}
	}
	for _, s := range []string{
		`{job=“api”}`, `{job=”api”}`, `{job=„api“}`, `{job=«api»}`, `{job=‘api’}`, `job=´api´`, `{“job”=“api”}`,
		`job==api`, `job == "api"`, `{job=="api"}`, "job\u00a0=\u00a0api", "\ufeffjob=api\u200b", "job=a\u00adpi\u200e", "job=api\nenv=prod",
		`job=api env=prod`, `{job="api" env="prod"}`, `job="api" and env="prod"`, `job="api" && env="prod"`,
		`job=api  ,  env=prod`, `note="the “best”"`, `job=~api|web`, `job!=web env!~"test.*"`,
	} {
		f(s, true)
	}
	f(`job=web env=prod`, false)
	f(`job==web`, false)
	f(`{job=“web”}`, false)
}

func TestLikeDistinguishesSelectorsFromText(t *testing.T) {
	f := func(text string, want bool) {
		t.Helper()
		if Like(text) != want {
			t.Errorf("%q is like a selector: %t", text, !want)
		}
	}
	f(`{job="api"}`, true)
	f(`job=api`, true)
	f(` job =~ "a.*"`, true)
	f(`job!=api`, true)
	f(`up{job="api"}`, true)
	f(`api`, false)
	f(`http://host:9100/metrics?match[]=x`, false)
	f(`?a=b`, false)
	f(`two words`, false)
	f(``, false)
}

func TestInvalidSelectorsAreExplained(t *testing.T) {
	f := func(selector, want string) {
		t.Helper()
		if _, err := Parse(selector); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %s", selector, err, want)
		}
	}
	f(`{job="api"`, "closing brace")
	f(`{job="api"} |= "x"`, `remove |= "x" after the closing brace`)
	f(`up{job="}"}[5m]`, "remove [5m] after")
	f(`{job="api"} or {job="web"}`, "after the closing brace")
	f(`{job="api}`, "no closing quote")
	f(`{job}`, "is not a condition")
	f(`{="x"}`, "not begin with the name of a label")
	f(`{job!"x"}`, "none of =")
	f(`{job=~"("}`, "condition on job")
	f(`{job="a"env="b"}`, "no comma")
	f(`{job=“api}`, "no closing quote")
	f(`{job="api”}`, "no closing quote")
	f(`job: api`, "is not a condition")
	f(`job~api`, "is not a condition")
	f(`rate(up{job="api"}[5m])`, "is not a condition")
	f(`up{job="api"`, "closing brace")
	f(`job=api web`, "is not a condition")
	f(`job="api" or job="web"`, "is not a condition")
	f(`job=api; env=prod`, "needs quotes")
	f(`job=~=api`, "needs quotes")
	f(`job===api`, "needs quotes")
	f(`{job=&quot;api&quot;}`, "needs quotes")
	f(`job=api”`, "needs quotes")
	f(`job=my–api`, "type that")
	f(`job=api*`, "looks like a pattern")
	f(`job=api|web`, "looks like a pattern")
	f(`{job=api}}`, "looks like a pattern")
	f(`{job="\q"}`, "wrong escape")
}

func FuzzSelector(f *testing.F) {
	for _, s := range []string{`{job="api",env=~"p.*"}`, `job=a`, "{a=`b`}", `{a='\''}`, `{a="\`, `{a!~"["}`} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if list, err := Parse(s); err == nil {
			list.Matches(labels.FromStrings("a", "x"))
		}
	})
}

func TestTargetsAreSelectedByTheLabelsOfUp(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		list, err := ParseForTargets(text)
		got := list.String()
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
	f(`up{job="a"}`, `{job="a"}`)
	f(`{__name__="up", "a.b"=~"c\"d"}`, `{"a.b"=~"c\"d"}`)
	f(`up`, ``)
	f(`api`, `selector api: targets have no metric name: write a condition such as job="api"`)
}
