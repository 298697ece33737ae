package process

import "strings"

// extractedSuffix is appended to the name of a field if a value with that name exists.
const extractedSuffix = "_extracted"

// EventLogMessage extracts the lines of the form "key: value" from the message of a Windows event.
// Characters that are invalid in label names become underscores.
type EventLogMessage struct {
	Source            string
	DropInvalidLabels bool // skips fields whose names are not valid label names
	OverwriteExisting bool // replaces existing values instead of adding the suffix "_extracted"
}

func (m EventLogMessage) declareValues(n *valueUsage) { n.markRead(orDefault(m.Source, "message")) }

func (m EventLogMessage) compile(b *builder) error {
	return b.addEventStage(m.Source, m.OverwriteExisting, func(message string) []eventField {
		return parseMessageFields(message, m.DropInvalidLabels)
	})
}

// WindowsEvent extracts the fields from the sections of a Windows event message. The first section
// becomes the value Description. The heading of each other section prefixes the names of its
// fields.
type WindowsEvent struct {
	Source            string
	DropInvalidLabels bool
	OverwriteExisting bool
}

func (e WindowsEvent) declareValues(n *valueUsage) { n.markRead(orDefault(e.Source, "message")) }

func (e WindowsEvent) compile(b *builder) error {
	return b.addEventStage(e.Source, e.OverwriteExisting, func(message string) []eventField {
		return parseSectionFields(message, e.DropInvalidLabels)
	})
}

// addEventStage adds a stage that reads the message of a Windows event.
func (b *builder) addEventStage(source string, overwrite bool, parse func(string) []eventField) error {
	b.addStep(&eventStage{b.findSlot(orDefault(source, "message")), overwrite, parse})
	return nil
}

// An eventStage is a compiled EventLogMessage or WindowsEvent.
type eventStage struct {
	slot      int
	overwrite bool
	parse     func(string) []eventField
}

type eventField struct{ name, value string }

func (e *eventStage) processLine(l *line) verdict {
	message, ok := l.getText(e.slot)
	if !ok {
		return nextStep
	}

	for _, f := range e.parse(string(message)) {
		name := f.name
		if v, _ := l.findValue([]byte(name)); v.kind != kindMissing && !e.overwrite {
			name += extractedSuffix
		}
		l.setNamed([]byte(name), value{kind: kindString, text: []byte(f.value)})
	}
	return nextStep
}

// splitEventLines splits text at its line breaks.
func splitEventLines(text string) []string {
	return strings.Split(strings.ReplaceAll(text, "\r\n", "\n"), "\n")
}

// parseMessageFields returns the fields of a message without sections.
func parseMessageFields(message string, strict bool) (out []eventField) {
	for _, line := range splitEventLines(message) {
		key, v, found := strings.Cut(line, ":")
		if !found || key == "" {
			continue
		}
		if strict && !isValidLabelName(key) {
			continue
		}
		out = append(out, eventField{sanitizeLabelName(key), strings.TrimSpace(v)})
	}
	return out
}

// parseSectionFields returns the fields of a message in sections.
func parseSectionFields(message string, strict bool) []eventField {
	sections := strings.Split(strings.ReplaceAll(message, "\r\n", "\n"), "\n\n")
	out := []eventField{{"Description", strings.TrimSpace(sections[0])}}

	for _, section := range sections[1:] {
		heading := ""
		open := false // the previous field may continue
		for i, line := range strings.Split(strings.Trim(section, "\n"), "\n") {
			key, v, found := strings.Cut(line, ":")
			v = strings.TrimSpace(v)
			if !found {
				if more := strings.TrimSpace(line); open && more != "" {
					out[len(out)-1].value += "," + more
				}
				continue
			}

			key = strings.ReplaceAll(strings.TrimSpace(key), " ", "")
			if i == 0 && v == "" {
				heading = key + "_"
				continue
			}

			name := heading + key
			isAllowed := !strict || isValidLabelName(name)
			open = key != "" && isAllowed
			if open {
				out = append(out, eventField{sanitizeLabelName(name), v})
			}
		}
	}
	return out
}

// sanitizeLabelName replaces the bytes that are invalid in a label name with underscores.
func sanitizeLabelName(name string) string {
	b := []byte(name)
	for i, c := range b {
		if !isLabelNameByte(c, i) {
			b[i] = '_'
		}
	}
	return string(b)
}
