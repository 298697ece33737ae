package process

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func asMetadata(names ...string) StructuredMetadata {
	return StructuredMetadata{Values: asLabels(names...).Values}
}

func TestCopiesOfReplacedTextAreMasked(t *testing.T) {
	const card = "4111111111111111"
	masks := []Stage{
		Luhn{Replacement: "*", MinLength: 13},
		Replace{Expression: `card=(\d+)`, Replace: "*"},
	}

	// Each list of stages copies the value url into the entry, before or after the mask.
	f := func(want string, stages ...Stage) {
		t.Helper()
		for _, mask := range masks {
			for at := range len(stages) + 1 {
				all := append([]Stage{extractJSON("url")}, stages[:at]...)
				all = append(append(all, mask), stages[at:]...)

				got := formatEntries(runStages(t, all, `{"url":"/`+card+`","msg":"card=`+card+`"}`))
				if _, isReplace := mask.(Replace); isReplace { // it leaves the other text of the line
					got = strings.Replace(got, `"/`+card, `"/*`, 1)
				}
				if got != want {
					t.Errorf("%+v gives\n%s; want\n%s", all, got, want)
				}
			}
		}
	}
	const line = `{"url":"/*","msg":"card=*"}`
	f(line+` meta {url="/*"}`, asMetadata("url"))
	f(line+` meta {url="/*"}`, StructuredMetadata{Regex: "url"})
	f(`{url="/*"} `+line, asLabels("url"))
	f(`{id="*"} `+line, Regex{Source: "url", Expression: `(?P<id>\d+)`, Labels: true})
	f(line+` meta {t="at /*"}`, Template{Source: "t", Template: "at {{ .url }}"}, asMetadata("t"))
	f(line+` meta {url="/*"}`, Multiline{Firstline: "^{", MaxWaitTime: time.Hour}, asMetadata("url"))
}

func TestEarlierValuesDoNotUnmaskTheLine(t *testing.T) {
	mask := Replace{Expression: `pw=(\w+)`, Replace: "*"}
	f := func(want string, last Stage) {
		t.Helper()
		newChecker(t, extractJSON("msg", "list"), mask, last)(want, `{"msg":"pw=hunter2","list":["hunter2"]}`)
	}
	f("pw=*", Output{Source: "msg"})
	f("pw=*", Luhn{Source: "msg", MinLength: 13})
	f(`"*"`, SplitJSON{Source: "list"})
	f(`{"msg":"pw=*","_entry":"{\"msg\":\"pw=*\",\"list\":[\"hunter2\"]}"}`, Pack{Labels: []string{"msg"}})
}

func TestDeletedTextStaysInTheLabelThatItHasMovedTo(t *testing.T) {
	extract := Regex{Expression: `^(?P<level>\w+) `}
	newChecker(t, extract, asLabels("level"), Replace{Expression: `^(\w+) `})(`{level="ERROR"}  disk`, "ERROR disk")
}

func TestOnlyCopiesAreMasked(t *testing.T) {
	f := func(mask Replace, line, want string) {
		t.Helper()
		newChecker(t, extractJSON("v"), asMetadata("v"), mask, Template{Source: "o", Template: "x"}, Output{Source: "o"})("x meta "+want, line)
	}
	pin := Replace{Expression: `pin=(\d+)`, Replace: "*"}
	f(pin, `{"v":"123","m":"pin=123"}`, `{v="*"}`)
	f(pin, `{"v":"/?pin=123"}`, `{v="/?pin=*"}`)
	f(pin, `{"v":"a1234","m":"pin=123"}`, `{v="a1234"}`)
	f(Replace{Expression: `(:)`, Replace: "."}, `{"v":"a:b"}`, `{v="a:b"}`)
	f(Replace{Expression: `(error)`, Replace: "[{{ .Value }}]"}, `{"v":"error"}`, `{v="error"}`)
	f(Replace{Expression: `"v":"([^"]+)`, Replace: "*"}, `{"v":"hun\u0026ter"}`, `{v="*"}`)
	f(Replace{Source: "v", Expression: `t=(\w+)`}, `{"v":"/?t=hunter2"}`, `{v="/?t="}`)

	many := ""
	for i := range 2 * fewMasks {
		many += fmt.Sprintf(" pin=%d", 10000+i)
	}
	f(pin, `{"v":"10003 9 10012","m":"`+many+`"}`, `{v="* 9 *"}`)

	// The incoming label a="b" and the tenant stay. A mask does not apply to the next line.
	user := Replace{Expression: `"user":"(\w+)`, Replace: "*"}
	newChecker(t, extractJSON("user"), user, Tenant{Source: "user"}, asLabels("user"))(`{__tenant_id__="b", user="*"} {"user":"*"}`, `{"user":"b"}`)
	newChecker(t, extractJSON("v"), user, asLabels("v"))(`{"user":"*"} · {v="carol"} {"v":"carol"}`, `{"user":"carol"}`, `{"v":"carol"}`)
}
