package ui

import (
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/docs"
)

func TestLinksOfTheManualLeadToItsHeadings(t *testing.T) {
	pages := map[string]string{}
	for _, name := range slices.Concat(docs.ListPages(""), docs.ListPages("reference/")) {
		source, _ := docs.ReadPage(name)
		body, err := renderManual(path.Dir(name), []byte(source))
		pages[name+".md"] = string(body)
		if err != nil || strings.Contains(string(body), "<img") {
			t.Errorf("%s has an image or the error %v", name, err)
		}
	}
	pages["reference"] = pages["reference/README.md"]
	links := regexp.MustCompile(`<a href="([^"]*)"`)
	for name, body := range pages {
		for _, m := range links.FindAllStringSubmatch(body, -1) {
			link, _ := url.Parse(m[1])
			target := pages[path.Join(path.Dir(name), link.Path)]
			if link.Path == "" {
				target = body
			}
			if !link.IsAbs() && name != "reference" && (target == "" || (link.Fragment != "" && !strings.Contains(target, `id="`+link.Fragment+`"`))) {
				t.Errorf("%s links to %s", name, link)
			}
		}
	}
}
