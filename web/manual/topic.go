package manual

import (
	"cmp"
	"path"
	"slices"
	"strings"
)

// The pages with sections that have a name of their own.
const (
	alertsPage    = "runbooks"
	blocksPage    = "blocks"
	commandsPage  = "command-line"
	functionsPage = "functions"
	stagesPage    = referenceFolder + "loki.process"
)

// Find returns the page or section that a topic names. It tries these forms in order:
//
//	clustering, loki.process      a page, in any case or under a former name
//	clustering#tls                an anchor on a page
//	stage.regex, sys.env          a stage, a function, an alert or a command
//	http, import.git              a block that is not a component
//	prometheus.scrape.clustering  a block of a component, or else the ID of a component
//	clustering shared secret      a page and one of its headings
//	shared secret                 a heading that only one section has
func (m Manual) Find(topic string) (Section, bool) {
	topic = strings.TrimPrefix(strings.TrimPrefix(topic, "/"), "docs/")
	name, anchor, hasAnchor := strings.Cut(topic, "#")
	if section, ok := m.findOnPage(name, anchor); ok || hasAnchor {
		return section, ok
	}

	for _, section := range m.listNamedSections() {
		if strings.EqualFold(section.name(), topic) {
			return section, true
		}
	}

	if section, ok := m.findOnPage(blocksPage, topic); ok && strings.EqualFold(section.Heading, topic) {
		return section, true
	}

	if section, ok := m.findInComponent(topic); ok {
		return section, true
	}

	name, heading, _ := strings.Cut(topic, " ")
	if section, ok := m.findOnPage(name, heading); ok {
		return section, true
	}

	matches := slices.DeleteFunc(m.ListSections(), func(s Section) bool { return !strings.EqualFold(s.Heading, topic) })
	if len(matches) != 1 {
		return Section{}, false
	}
	return matches[0], true
}

// findOnPage returns a section of the page that a topic names, or for an empty anchor the whole page.
func (m Manual) findOnPage(name, anchor string) (Section, bool) {
	if successor, ok := m.FindSuccessor(name); ok {
		name = successor.Page
		anchor = cmp.Or(anchor, successor.Anchor)
	}

	// Only the indexes have capitals in their names.
	folded := foldCase(name)
	for _, candidate := range []string{name, folded, referenceFolder + folded, folded + "/"} {
		if page, ok := m.ReadPage(candidate); ok {
			return page.FindSection(anchor)
		}
	}
	return Section{}, false
}

// findInComponent resolves a component type that is followed by the path of a block or by a label.
func (m Manual) findInComponent(topic string) (Section, bool) {
	// The ID of a component in a module begins with the path of the module.
	topic = path.Base(topic)
	if strings.HasPrefix(topic, "stage.") {
		topic = path.Base(stagesPage) + "." + topic
	}

	for kind := topic; path.Ext(kind) != ""; {
		kind = strings.TrimSuffix(kind, path.Ext(kind))
		page, ok := m.ReadPage(referenceFolder + kind)
		if !ok || kind == "" {
			continue
		}

		rest := topic[len(kind)+1:]
		for _, section := range page.Sections {
			if section.isCode && strings.ReplaceAll(section.Heading, blockSeparator, ".") == rest {
				return section, true
			}
		}

		isLabel := !strings.ContainsAny(rest, ". ")
		return page.Sections[0], isLabel
	}
	return Section{}, false
}

// listNamedSections returns the sections about alerts, commands, functions and stages.
func (m Manual) listNamedSections() []Section {
	var sections []Section
	for _, name := range []string{alertsPage, commandsPage, functionsPage, stagesPage} {
		page, _ := m.ReadPage(name)
		sections = append(sections, page.Sections...)
	}
	return slices.DeleteFunc(sections, func(s Section) bool { return s.name() == "" })
}

// name returns the alert, command, function or stage that s describes, or "".
func (s Section) name() string {
	if command, ok := strings.CutPrefix(s.Heading, "divvy "); ok && s.Page == commandsPage {
		return command
	}

	isAlert := s.Page == alertsPage && strings.HasPrefix(s.Heading, "Divvy")
	isFunction := s.Page == functionsPage && s.isCode
	isStage := s.Page == stagesPage && strings.HasPrefix(s.Heading, "stage.")
	hasName := isAlert || isFunction || isStage
	if hasName && !strings.Contains(s.Heading, " ") {
		return s.Heading
	}
	return ""
}

// Topic returns the topic of a section. It is empty for the index.
func (m Manual) Topic(s Section) string {
	// Find prefers a page to a section of the same name.
	if name := s.name(); name != "" {
		if _, isPage := m.findOnPage(name, ""); !isPage {
			return name
		}
	}

	topic := m.formatPageTopic(s.Page)
	if s.Anchor != "" {
		topic += "#" + s.Anchor
	}
	return topic
}

// formatPageTopic omits the folder of a page, unless a guide has the same name.
func (m Manual) formatPageTopic(page string) string {
	name := path.Base(page)
	if name == IndexPage {
		return strings.TrimSuffix(strings.TrimSuffix(page, IndexPage), "/")
	}
	if m.hasFile(name + ".md") {
		return page
	}
	return name
}

// ListTopics returns the topics of all pages, alerts, commands, functions and stages, sorted.
func (m Manual) ListTopics() []string {
	var topics []string
	for _, page := range m.listPages() {
		topics = append(topics, m.formatPageTopic(page))
	}
	for _, section := range m.listNamedSections() {
		topics = append(topics, m.Topic(section))
	}

	slices.Sort(topics)
	return topics
}
