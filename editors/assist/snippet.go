package assist

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/web/manual"
)

// A snippet builds the text of a completion in two forms: with the tab stops of the Language Server
// Protocol, and plain for the editors that lack them.
type snippet struct {
	withStops, plain strings.Builder
	stops            int
}

var escapeSnippet = strings.NewReplacer(`\`, `\\`, `$`, `\$`, `}`, `\}`)

// write adds fixed text. A brace needs no escape outside a tab stop.
func (s *snippet) write(text string) {
	s.withStops.WriteString(strings.ReplaceAll(escapeSnippet.Replace(text), `\}`, "}"))
	s.plain.WriteString(text)
}

// writeStop adds a tab stop with its initial text, between two fixed texts.
func (s *snippet) writeStop(before, initial, after string) {
	s.write(before)

	s.stops++
	if initial == "" {
		fmt.Fprintf(&s.withStops, "$%d", s.stops)
	} else {
		fmt.Fprintf(&s.withStops, "${%d:%s}", s.stops, escapeSnippet.Replace(initial))
	}
	s.plain.WriteString(initial)

	s.write(after)
}

// A skeleton is an argument or a block, with the fields that are inserted into the block.
type skeleton struct {
	graph.Field
	body []skeleton
}

// newSkeleton returns the skeleton of a field at a path in a top-level block.
func (l *Language) newSkeleton(f graph.Field, block string, path []string) skeleton {
	s := skeleton{Field: f}
	if f.IsBlock {
		s.body = l.listSkeletons(f.Type, block, path)
	}
	return s
}

// listSkeletons returns the fields of t without which a block at that path would not work.
func (l *Language) listSkeletons(t reflect.Type, block string, path []string) []skeleton {
	var list []skeleton
	for _, f := range graph.ListFields(t) {
		inner := append(slices.Clone(path), f.Name)

		// A writer is valid without an endpoint, but has no use.
		isDestination := f.Name == "endpoint" && (f.IsRepeatable || slices.Equal(path, []string{"client"}))
		if f.IsRequired || isDestination || l.help.DescribeArgument(block, inner).IsRequired() {
			list = append(list, l.newSkeleton(f, block, inner))
		}
	}
	return list
}

// writeBlock adds a block. An empty label stands for none.
func (s *snippet) writeBlock(name, label string, body []skeleton, indent string) {
	s.write(name)
	if label != "" {
		s.writeStop(` "`, label, `"`)
	}

	var arguments, blocks []skeleton
	width := 0
	for _, f := range body {
		if f.IsBlock {
			blocks = append(blocks, f)
			continue
		}
		arguments = append(arguments, f)
		width = max(width, len(f.Name))
	}

	s.write(" {\n")
	inner := indent + "\t"
	for _, f := range arguments {
		s.write(fmt.Sprintf("%s%-*s = ", inner, width, f.Name))
		s.writeValue(f.Type, "")
		s.write("\n")
	}
	for _, f := range blocks {
		s.write(inner)
		s.writeNestedBlock(f, inner)
		s.write("\n")
	}

	if len(body) == 0 {
		s.writeStop(inner, "", "\n")
	}
	s.write(indent + "}")
}

func (s *snippet) writeNestedBlock(f skeleton, indent string) {
	label := ""
	if f.HasLabel {
		label = defaultLabel
	}
	s.writeBlock(f.Name, label, f.body, indent)
}

// writeValue adds the default of an argument, or else an empty value of its type.
func (s *snippet) writeValue(t reflect.Type, defaultValue string) {
	typeName := manual.TypeName(t)
	isText := strings.HasPrefix(typeName, "string") || typeName == "duration" || typeName == "secret"

	switch {
	case isText && strings.HasPrefix(defaultValue, `"`) && strings.HasSuffix(defaultValue, `"`):
		s.writeStop(`"`, defaultValue[1:len(defaultValue)-1], `"`)
	case isText:
		s.writeStop(`"`, "", `"`)
	case typeName == "boolean" && defaultValue == "true":
		s.writeStop("", "false", "")
	case typeName == "boolean":
		s.writeStop("", "true", "")
	case typeName == "number" && defaultValue != "":
		s.writeStop("", defaultValue, "")
	case typeName == "number":
		s.writeStop("", "0", "")
	case typeName == "list of targets": // usually a reference, which needs no brackets
		s.writeStop("", "[]", "")
	case strings.HasPrefix(typeName, "list"):
		s.writeStop("[", "", "]")
	case strings.HasPrefix(typeName, "map"), typeName == "object":
		s.writeStop("{", "", "}")
	default:
		s.writeStop("", "null", "")
	}
}
