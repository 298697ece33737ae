package help

import (
	"regexp"
	"strings"

	"github.com/divvy-collector/divvy/web/manual"
)

// otherBlocks lists the blocks that the page "blocks" describes, each in a section of its name.
var otherBlocks = []string{
	"logging", "http", "livedebugging", "remotecfg", "tracing",
	"declare", "argument", "export", "foreach",
	"import.file", "import.string", "import.http", "import.git",
}

// A section describes a block that has no page in the reference.
type section struct {
	topic          string
	firstParagraph string
	rows           map[string]manual.ReferenceRow // by the name of the argument or nested block
	shared         string                         // the page of the reference with further arguments
}

func loadSections() map[string]section {
	m := manual.Embedded()
	page, _ := m.ReadPage("blocks")

	sections := map[string]section{}
	for _, name := range otherBlocks {
		found, _ := page.FindSection(name)
		sections[name] = parseSection(m.Topic(found), found.Markdown)
	}
	return sections
}

var (
	// tableRow matches the names, the default and the meaning.
	tableRow   = regexp.MustCompile("(?m)^\\| (`.*?) \\|(.*?)\\| (.*) \\|$")
	sharedLink = regexp.MustCompile(manual.SharedArgumentsPrefix + ` \[.*?\]\(reference/([\w.-]+)\.md\)`)
)

func parseSection(topic, markdown string) section {
	_, text, _ := strings.Cut(markdown, "\n\n")
	s := section{topic: topic, rows: map[string]manual.ReferenceRow{}}
	s.firstParagraph, _, _ = strings.Cut(text, "\n")

	if link := sharedLink.FindStringSubmatch(text); link != nil {
		s.shared = link[1]
	}

	for _, cells := range tableRow.FindAllStringSubmatch(text, -1) {
		for path := range strings.SplitSeq(cells[1], ", ") {
			words := strings.Fields(strings.Trim(path, "`"))
			s.rows[words[len(words)-1]] = manual.ReferenceRow{Default: strings.TrimSpace(cells[2]), Meaning: cells[3]}
		}
	}
	return s
}
