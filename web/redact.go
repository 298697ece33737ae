package web

import (
	"bytes"
	"encoding/json"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/token"

	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// redacted replaces a secret.
const redacted = "(redacted)"

// A sourceRedactor removes secrets from configuration files that leave the process. It finds secret
// arguments through the argument types of the components. If a type is unknown, it removes every
// string.
//
// It cannot detect a secret in a place that is not meant for one, such as a target label. Passwords
// in URLs are the exception: they are removed everywhere.
type sourceRedactor struct {
	types map[string]reflect.Type // arguments of components and blocks, by name
}

// HidePasswords returns text with "(redacted)" for each password of a URL, as in
// http://name:password@host/, and for its parameters that are secret by name, as
// in http://host/?token=….
func HidePasswords(text []byte) []byte { return []byte(status.HidePasswords(string(text))) }

// redactFile returns a configuration file without its secrets. A file that does not parse is
// omitted entirely, because its secrets cannot be located.
func (r sourceRedactor) redactFile(name string, text []byte) []byte {
	spans, ok := r.findSecrets(name, text)
	if !ok {
		return []byte("// left out: the file does not parse, so its secrets cannot be located\n")
	}
	return HidePasswords(redactSpans(text, spans))
}

// Veil returns configuration files with every secret replaced by asterisks, for messages that quote
// source lines. All positions are preserved. Files that do not parse are omitted. types is as in
// BundleConfig.
func Veil(types map[string]reflect.Type, sources map[string][]byte) map[string][]byte {
	masked := map[string][]byte{}
	for name, text := range sources {
		spans, ok := sourceRedactor{types}.findSecrets(name, text)
		if !ok {
			continue
		}
		for _, at := range status.FindPasswords(text) {
			spans = append(spans, span{at[0], at[1]})
		}

		text = bytes.Clone(text)
		for _, s := range spans {
			for i := s.from + 1; i < s.to-1; i++ {
				if text[i] != '\n' {
					text[i] = '*'
				}
			}
		}
		masked[name] = text
	}
	return masked
}

// findSecrets returns the spans of the secrets in a configuration file, including their quotes. ok
// is false if the file does not parse.
func (r sourceRedactor) findSecrets(name string, text []byte) (spans []span, ok bool) {
	file, errs := graph.ParseFile(name, text)
	if len(errs) > 0 {
		return nil, false
	}

	r.maskTopLevel(file.Body, &spans)
	for _, group := range file.Comments {
		for _, c := range group {
			start := c.StartPos.Offset()
			spans = append(spans, findQuoted(text, start, min(start+len(c.Text), len(text)))...)
		}
	}
	return spans, true
}

// A span is a range of bytes to redact.
type span struct{ from, to int }

// redactSpans returns text with every span replaced. Spans may be adjacent or duplicated; one that
// starts inside another is treated as part of it.
func redactSpans(text []byte, spans []span) []byte {
	slices.SortFunc(spans, func(a, b span) int { return a.from - b.from })

	var out []byte
	at := 0
	for _, s := range spans {
		if s.from < at {
			continue
		}
		out = append(out, text[at:s.from]...)
		out = append(out, `"`+redacted+`"`...)
		at = s.to
	}
	return append(out, text[at:]...)
}

// findQuoted returns the quoted strings in the comment text[from:to], which is often commented-out
// configuration. Apostrophes are ignored. An unterminated string extends to the end of the comment.
func findQuoted(text []byte, from, to int) []span {
	var spans []span
	for from < to {
		open := bytes.IndexAny(text[from:to], "\"`")
		if open < 0 {
			break
		}
		open += from

		end := bytes.IndexByte(text[open+1:to], text[open])
		if end < 0 {
			return append(spans, span{open, to})
		}

		from = open + 1 + end + 1
		spans = append(spans, span{open, from})
	}
	return spans
}

// maskTopLevel masks a body that holds components: a file, or the inside of declare
// and foreach blocks.
func (r sourceRedactor) maskTopLevel(body ast.Body, spans *[]span) {
	for _, stmt := range body {
		block, ok := stmt.(*ast.BlockStmt)
		if !ok {
			maskStrings(stmt, spans)
			continue
		}

		name := block.GetBlockName()
		switch name {
		case "declare", "foreach", "template":
			r.maskTopLevel(block.Body, spans)
		default:
			maskBody(block.Body, r.types[name], spans)
		}
	}
}

// maskBody masks the body of a block with arguments of type t. If t is nil, the type is unknown and
// all strings are masked.
func maskBody(body ast.Body, t reflect.Type, spans *[]span) {
	for _, stmt := range body {
		switch stmt := stmt.(type) {
		case *ast.AttributeStmt:
			field := fieldNamed(t, stmt.Name.Name)
			isSecret := holdsSecret(field, nil) || status.SecretName(stmt.Name.Name)
			isSecretReplacement := stmt.Name.Name == "replacement" && setsSecretLabel(body)
			if field == nil || isSecret || isSecretReplacement {
				maskStrings(stmt.Value, spans)
			} else {
				ast.Walk(fieldMasker{spans}, stmt.Value)
			}
		case *ast.BlockStmt:
			maskBody(stmt.Body, fieldNamed(t, stmt.GetBlockName()), spans)
		}
	}
}

// setsSecretLabel reports whether body is a rule whose target_label is secret.
func setsSecretLabel(body ast.Body) bool {
	for _, stmt := range body {
		if a, ok := stmt.(*ast.AttributeStmt); ok && a.Name.Name == "target_label" {
			label, ok := a.Value.(*ast.LiteralExpr)
			return ok && status.IsSecretLabel(strings.Trim(label.Value, "\"`"))
		}
	}
	return false
}

// maskStrings masks every string literal below node, except names of environment variables, which
// help with debugging and reveal little.
func maskStrings(node ast.Node, spans *[]span) {
	ast.Walk(stringMasker{spans}, node)
}

// A stringMasker collects string literals as it walks.
type stringMasker struct{ spans *[]span }

// Visit implements ast.Visitor.
func (m stringMasker) Visit(node ast.Node) ast.Visitor {
	switch node := node.(type) {
	case *ast.LiteralExpr:
		if node.Kind == token.STRING {
			from := node.ValuePos.Offset()
			*m.spans = append(*m.spans, span{from, from + len(node.Value)})
		}
	case *ast.CallExpr:
		if readsEnvironment(node) {
			return nil
		}
	}
	return m
}

// A fieldMasker masks object fields that are secret by name rather than by type, such as the
// Authorization header.
type fieldMasker struct{ spans *[]span }

// Visit implements ast.Visitor.
func (m fieldMasker) Visit(node ast.Node) ast.Visitor {
	if object, ok := node.(*ast.ObjectExpr); ok {
		for _, f := range object.Fields {
			if status.SecretName(f.Name.Name) {
				maskStrings(f.Value, m.spans)
			}
		}
	}
	return m
}

// hideNamed is the equivalent of fieldMasker for a body that is already encoded as JSON. It redacts
// the strings of arguments and fields that are secret by name.
func hideNamed(text json.RawMessage) (json.RawMessage, error) {
	if len(text) == 0 {
		return text, nil
	}

	var body any
	if err := json.Unmarshal(text, &body); err != nil {
		return nil, err
	}

	hideStrings(body, false)
	return json.Marshal(body)
}

// hideStrings redacts the strings below secret names in v, or every string if all is set.
func hideStrings(v any, all bool) {
	switch v := v.(type) {
	case []any:
		for _, item := range v {
			hideStrings(item, all)
		}
	case map[string]any:
		for _, tag := range []string{"name", "key"} {
			name, _ := v[tag].(string)
			all = all || status.SecretName(name)
		}
		if all && v["type"] == "string" {
			v["value"] = redacted
		}

		hideStrings(v["value"], all)
		hideStrings(v["body"], all)
	}
}

// readsEnvironment reports whether call is sys.env or its older name.
func readsEnvironment(call *ast.CallExpr) bool {
	switch f := call.Value.(type) {
	case *ast.IdentifierExpr:
		return f.Ident.Name == "env"
	case *ast.AccessExpr:
		sys, ok := f.Value.(*ast.IdentifierExpr)
		return ok && sys.Ident.Name == "sys" && f.Name.Name == "env"
	}
	return false
}

// fieldNamed returns the type of the argument or block called name in the struct
// t, without pointers and lists, or nil if there is none.
func fieldNamed(t reflect.Type, name string) reflect.Type {
	t = elemType(t)
	if t == nil || t.Kind() != reflect.Struct {
		return nil
	}

	for f := range t.Fields() {
		tag, options, _ := strings.Cut(f.Tag.Get("alloy"), ",")
		rest, nested := strings.CutPrefix(name, tag+".")
		switch {
		case tag == name && tag != "":
			return f.Type
		case strings.Contains(options, "squash"):
			if found := fieldNamed(f.Type, name); found != nil {
				return found
			}
		case nested && strings.Contains(options, "enum"):
			return fieldNamed(f.Type, rest)
		}
	}
	return nil
}

// elemType returns t without pointers and lists around it.
func elemType(t reflect.Type) reflect.Type {
	for t != nil && (t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Array) {
		t = t.Elem()
	}
	return t
}

// holdsSecret reports whether a value of type t can contain a secret. seen holds the enclosing
// types, to stop at recursive ones.
func holdsSecret(t reflect.Type, seen []reflect.Type) bool {
	t = elemType(t)
	switch {
	case t == nil || slices.Contains(seen, t):
		return false
	case t == reflect.TypeFor[alloytypes.Secret](), t == reflect.TypeFor[alloytypes.OptionalSecret](),
		t.Kind() == reflect.Interface:
		return true
	case t.Kind() == reflect.Map:
		return holdsSecret(t.Elem(), append(seen, t))
	case t.Kind() != reflect.Struct:
		return false
	}

	for f := range t.Fields() {
		if f.Tag.Get("alloy") != "" && holdsSecret(f.Type, append(seen, t)) {
			return true
		}
	}
	return false
}

// redactEnvironment returns the variables as NAME=value lines; only the values of
// variables that are known to hold no secret are kept.
func redactEnvironment(environ []string) []byte {
	harmless := []string{
		"GOMAXPROCS", "GOMEMLIMIT", "GOGC", "GODEBUG", "AUTOMEMLIMIT", "HOSTNAME", "LANG", "TZ", "TERM", "PATH",
		"KUBERNETES_SERVICE_HOST", "KUBERNETES_SERVICE_PORT", "CONTAINER",
		"PPROF_MUTEX_PROFILING_PERCENT", "PPROF_BLOCK_PROFILING_RATE",
	}

	var out bytes.Buffer
	for _, kv := range slices.Sorted(slices.Values(environ)) {
		name, value, _ := strings.Cut(kv, "=")
		if !slices.Contains(harmless, name) {
			value = redacted
		}
		out.WriteString(name + "=" + value + "\n")
	}
	return HidePasswords(out.Bytes())
}

// pairSecret matches key=value pairs, as in --cluster.discover-peers, whose key suggests a secret.
var pairSecret = regexp.MustCompile(`(?i)(\b[\w-]*(?:passw|secret|token|credential|key)[\w-]*=)("[^"]*"|\S+)`)

// redactFlags returns the runtime flags, one per line, without secrets.
func redactFlags(lines []string) []byte {
	text := []byte(strings.Join(lines, "\n") + "\n")
	return HidePasswords(pairSecret.ReplaceAll(text, []byte("${1}"+redacted)))
}
