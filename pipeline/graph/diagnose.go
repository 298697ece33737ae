package graph

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"reflect"
	"strconv"
	"strings"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/diag"
	"github.com/grafana/alloy/syntax/token"
)

// A reporter collects diagnostics.
type reporter struct{ list diag.Diagnostics }

// errorAt reports an error in the text from start to end.
func (r *reporter) errorAt(start, end token.Pos, format string, args ...any) {
	r.list.Add(diag.Diagnostic{
		Severity: diag.SeverityLevelError,
		StartPos: resolvePosition(start),
		EndPos:   resolvePosition(end),
		Message:  fmt.Sprintf(format, args...),
	})
}

// errorAtNode reports an error that spans n.
func (r *reporter) errorAtNode(n ast.Node, format string, args ...any) {
	r.errorAt(ast.StartPos(n), ast.EndPos(n), format, args...)
}

// errorAtHeader reports an error that spans the name and label of a block.
func (r *reporter) errorAtHeader(b *ast.BlockStmt, format string, args ...any) {
	r.errorAt(b.NamePos, headerEnd(b), format, args...)
}

// At returns a diagnostic about the name and label of block b.
func At(b *ast.BlockStmt, format string, args ...any) diag.Diagnostics {
	var p reporter
	p.errorAtHeader(b, format, args...)
	return p.list
}

// resolvePosition is like pos.Position, but returns the zero value for an invalid position.
func resolvePosition(pos token.Pos) token.Position {
	if !pos.Valid() {
		return token.Position{}
	}
	return pos.Position()
}

// headerEnd returns the position of the last character of a block's name and label.
func headerEnd(b *ast.BlockStmt) token.Pos {
	if b.Label != "" && b.LabelPos.Valid() {
		return b.LabelPos.Add(len(b.Label) + 1)
	}
	return b.NamePos.Add(len(b.GetBlockName()) - 1)
}

// toDiagnostics converts an error of the syntax library to diagnostics with suggested fixes. Errors
// without a position span start to end.
func toDiagnostics(err error, start, end token.Pos) diag.Diagnostics {
	var ds diag.Diagnostics
	if !errors.As(err, &ds) {
		var p reporter
		p.errorAt(start, end, "%s", rewriteMessage(err.Error()))
		return p.list
	}

	var out diag.Diagnostics
	for _, d := range ds {
		if strings.HasSuffix(d.Message, ", got ILLEGAL") && len(ds) > 1 {
			continue // the character has its own diagnostic
		}

		if !d.StartPos.Valid() {
			d.StartPos, d.EndPos = resolvePosition(start), resolvePosition(end)
		}
		d.Message = rewriteMessage(strings.TrimSpace(d.Message))
		d.Value = ""
		out = append(out, d)
	}
	return out
}

// messageRewrites replaces fragments of errors from the syntax library and package time with
// messages that suggest a fix. Text before the fragment is kept; %s is the text after it.
var messageRewrites = []struct{ text, message string }{
	{"expected block label to be a valid identifier, but got ",
		"label %s is not valid; use letters, digits and underscores, and do not start with a digit"},
	{"illegal character U+0023 '#'", "# does not start a comment; write // or /* … */"},
	{"illegal character U+003A ':'", "unexpected colon; write name = value"},
	{"expected block label, got IDENT",
		`the label must be in double quotes; write for example prometheus.scrape "default" { … }`},
	{"expected TERMINATOR, got ", "a new line is missing before this"},
	{"missing ',' in expression list",
		"a comma is missing after the last item; write one, or close the list on the same line"},
	{"missing ',' in field list",
		"a comma is missing after the last field; write one, or close the object on the same line"},
	{"time: missing unit in duration", `is a duration without a unit; write for example "15s" or "1m"`},
	{"time: unknown unit", `is a duration with an unknown unit; the units are ns, us, ms, s, m and h`},
	{"time: invalid duration", `is not a duration; write for example "15s" or "1h30m"`},
	{"secrets may not be converted into strings",
		"is a secret, but a plain string is needed here; if it may be shown, write convert.nonsensitive(…)"},
}

// rewriteMessage returns a clearer version of a library error, if there is one.
func rewriteMessage(message string) string {
	for _, r := range messageRewrites {
		if before, after, found := strings.Cut(message, r.text); found {
			return before + strings.Replace(r.message, "%s", after, 1)
		}
	}
	return trimRepeatedLiteral(message)
}

// trimRepeatedLiteral removes the literal that the library prepends to a message, if the rest of
// the message also quotes it.
func trimRepeatedLiteral(message string) string {
	if !strings.HasPrefix(message, `"`) {
		return message
	}

	literal, err := strconv.QuotedPrefix(message)
	if err != nil {
		return message
	}

	rest := strings.TrimSpace(message[len(literal):])
	if strings.Contains(rest, literal) {
		return rest
	}
	return message
}

// typeNames replaces the library's type names with plain descriptions.
var typeNames = strings.NewReplacer(
	"should be number", "should be a number", ", got number", ", got a number",
	"should be string", "should be a string", ", got string", ", got a string",
	"should be bool", "should be true or false", ", got bool", ", got true or false",
	"should be array", "should be a list", ", got array", ", got a list",
	"should be object", "should be an object", ", got object", ", got an object",
	", got function", ", got a function", ", got capsule", ", got an export of a component",
)

// describeCapsules replaces the library's term "capsule" in a message with a description of the
// expected type t.
func describeCapsules(message string, t reflect.Type) string {
	t = elementType(t)
	if strings.ToLower(t.Name()) == "receiver" {
		if single, found := strings.CutSuffix(message, " should be array, got capsule"); found {
			return single + " should be in a list; write [" + single + "]"
		}
	}

	export := map[string]string{"Receiver": ".receiver", "Consumer": ".input"}[t.Name()]
	if export != "" && strings.HasSuffix(message, "got object") {
		message += "; if it is a component, add " + export
	}

	expected := describeCapsuleType(t)
	message = strings.Replace(message, "should be capsule", "should be "+expected, 1)
	before, after, isWrongCapsule := strings.Cut(message, "expected capsule(")
	if !isWrongCapsule {
		return message
	}

	_, got, _ := strings.Cut(after, "), got ")
	got = strings.TrimSuffix(strings.TrimPrefix(got, `capsule("`), `")`)
	converter := converterComponents[[2]string{t.String(), got}]
	got = got[strings.LastIndexByte(got, '.')+1:]
	if got == t.Name() {
		got = "a receiver of other data"
	}

	message = before + "should be " + expected + ", got " + got
	if converter != "" {
		message += "; connect them with " + converter
	}
	return message
}

// describeCapsuleType describes the values of type t for users.
func describeCapsuleType(t reflect.Type) string {
	switch t {
	case reflect.TypeFor[alloytypes.Secret](), reflect.TypeFor[alloytypes.OptionalSecret]():
		return "a string or a secret"
	}

	switch strings.ToLower(t.Name()) {
	case "receiver":
		byPackage := map[string]string{
			"pyroscope": "a receiver of profiles, such as pyroscope.write.default.receiver",
			"loki":      "a receiver of logs, such as loki.write.default.receiver",
		}
		return cmp.Or(byPackage[path.Base(t.PkgPath())], "a receiver, such as prometheus.remote_write.default.receiver")
	case "consumer":
		return "an input, such as otelcol.exporter.otlp.default.input"
	case "handler":
		return "a handler, such as otelcol.auth.basic.default.handler or otelcol.storage.file.default.handler"
	case "target":
		return `a target, such as {"__address__" = "localhost:9090"}`
	}
	return "an export of another component"
}

// converterComponents names the component that converts data, by the expected and the given type.
var converterComponents = map[[2]string]string{
	{"otelcol.Consumer", "loki.Receiver"}: "otelcol.exporter.loki",
	{"otelcol.Consumer", "args.Receiver"}: "otelcol.exporter.prometheus",
	{"loki.Receiver", "otelcol.Consumer"}: "otelcol.receiver.loki",
	{"args.Receiver", "otelcol.Consumer"}: "otelcol.receiver.prometheus",
}
