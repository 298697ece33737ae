package ui

import (
	"encoding/json"
	"strconv"
	"strings"
	"unicode"

	"github.com/divvy-collector/divvy/base/humanize"
)

// This file formats values in the syntax of the configuration language: numbers, strings,
// lists and objects. Its input is the JSON of the language's encoder.
//
//	Text     multi-line form
//	Line     single-line form
//	Source   a form that the language can parse
//	Summary  the size of a value that is too long for either
//
// Invariant: secrets that the encoder hides stay hidden; its placeholder is printed unchanged.

// A literalValue is an encoded value of the configuration language.
type literalValue struct {
	Type string          `json:"type"` // null, number, string, bool, array, object, function or capsule
	JSON json.RawMessage `json:"value"`
}

// An objectField is a key and its value.
type objectField struct {
	Key   string       `json:"key"`
	Value literalValue `json:"value"`
}

// Text formats the value with one list item per line. A top-level string is not quoted unless it is
// empty. The output stops soon after limit bytes; 0 means no limit.
func (v literalValue) Text(limit int) string { return v.format(printer{limit: limit}) }

// Line returns the value as Text does, on one line.
func (v literalValue) Line(limit int) string { return v.format(printer{limit: limit, flat: true}) }

// Source formats the value as an expression; lines after the first begin with indent. Opaque values
// and secrets become strings with their placeholders.
func (v literalValue) Source(indent string) string {
	p := printer{isSource: true}
	p.writeValue(v, indent)
	return p.out.String()
}

// Summary returns how many items a list or an object has, or how long another
// value is.
func (v literalValue) Summary() string {
	var items []json.RawMessage
	isCollection := v.Type == "array" || v.Type == "object"
	if isCollection && json.Unmarshal(v.JSON, &items) == nil {
		noun := map[string]string{"array": "item", "object": "member"}[v.Type]
		if len(items) != 1 {
			noun += "s"
		}
		return humanize.Count(int64(len(items))) + " " + noun
	}
	return humanize.Bytes(int64(len(v.rawText()))) + " of text"
}

// rawText returns the content of a JSON string, or the JSON of any other value.
func (v literalValue) rawText() string {
	var s string
	if json.Unmarshal(v.JSON, &s) != nil {
		return string(v.JSON)
	}
	return s
}

// zeroTime is how the encoder writes a time that is not set.
const zeroTime = "0001-01-01T00:00:00Z"

// describeCapsule turns the encoder's text for an opaque value into a readable name:
// capsule("args.RuleSet") becomes (rule set).
func describeCapsule(text string) string {
	name, ok := strings.CutPrefix(text, `capsule("`)
	if !ok {
		return text
	}
	name = strings.TrimSuffix(name, `")`)
	name = name[strings.LastIndexByte(name, '.')+1:]

	var b strings.Builder
	for i, r := range name {
		if i > 0 && unicode.IsUpper(r) {
			b.WriteByte(' ')
		}
		b.WriteRune(unicode.ToLower(r))
	}
	return "(" + b.String() + ")"
}

// format prints v with p, handling top-level strings specially.
func (v literalValue) format(p printer) string {
	if v.Type == "string" {
		switch s := v.rawText(); s {
		case "":
		case zeroTime:
			return "never"
		default:
			return s
		}
	}
	p.writeValue(v, "")
	return p.out.String()
}

// A printer writes values into out.
type printer struct {
	out   strings.Builder
	limit int  // no item is started after this many bytes; 0: no limit
	flat  bool // on one line

	isSource bool // see literalValue.Source
}

// isFull reports whether the limit is reached.
func (p *printer) isFull() bool { return p.limit > 0 && p.out.Len() > p.limit }

// writeValue writes v; lines after the first begin with indent.
func (p *printer) writeValue(v literalValue, indent string) {
	switch v.Type {
	case "array":
		var items []literalValue
		_ = json.Unmarshal(v.JSON, &items) // invalid JSON yields no items
		p.writeList("[]", indent, len(items), func(i int, indent string) { p.writeValue(items[i], indent) })
	case "object":
		var members []objectField
		_ = json.Unmarshal(v.JSON, &members)
		p.writeList("{}", indent, len(members), func(i int, indent string) {
			p.out.WriteString(formatKey(members[i].Key) + " = ")
			p.writeValue(members[i].Value, indent)
		})
	case "null":
		p.out.WriteString("null")
	case "string":
		p.writeString(v.rawText())
	case "capsule":
		p.writeCapsule(describeCapsule(v.rawText()))
	default:
		p.out.WriteString(v.rawText())
	}
}

// writeString quotes text. In source, a raw string avoids escapes.
func (p *printer) writeString(text string) {
	if p.isSource && strings.ContainsAny(text, `"\`) && strconv.CanBackquote(text) {
		p.out.WriteString("`" + text + "`")
		return
	}
	p.out.WriteString(strconv.Quote(text))
}

func (p *printer) writeCapsule(description string) {
	if p.isSource {
		description = strconv.Quote(description)
	}
	p.out.WriteString(description)
}

// writeList writes n items between brackets, one per line unless p.flat is set or there is only
// one.
func (p *printer) writeList(brackets, indent string, n int, item func(i int, indent string)) {
	p.out.WriteString(brackets[:1])

	lines := !p.flat && n > 1
	for i := 0; i < n && !p.isFull(); i++ {
		switch {
		case lines:
			p.out.WriteString("\n" + indent + "  ")
			item(i, indent+"  ")
			p.out.WriteString(",")
		case i > 0:
			p.out.WriteString(", ")
			item(i, indent)
		default:
			item(i, indent)
		}
	}

	if lines {
		p.out.WriteString("\n" + indent)
	}
	p.out.WriteString(brackets[1:])
}

// formatKey quotes name unless it is an identifier.
func formatKey(name string) string {
	for i, r := range name {
		isLetter := 'a' <= r|0x20 && r|0x20 <= 'z'
		isLaterDigit := i > 0 && '0' <= r && r <= '9'
		if r != '_' && !isLetter && !isLaterDigit {
			return strconv.Quote(name)
		}
	}

	if name == "" {
		return `""`
	}
	return name
}
