// Package convert writes configurations of other programs in divvy's language.
//
//	YAML ─► nodes ─► what the arguments of each component take, by their names ─► text
//
// Grafana's components took their arguments' names from Prometheus. So one writer serves all
// of them: it goes through a part of the source together with the type of a component's
// arguments, and writes what both have. The rest is a Note, with its line.
//
// Invariant: what is converted makes the same series. A setting whose default differs is
// written out.
// Invariant: nothing is left out without a Note.
//
// A converted file remembers what each part of it was made from, so that a mistake in it
// can be shown in the file that its author knows.
package convert

import (
	"bytes"
	"cmp"
	"encoding"
	"errors"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/grafana/alloy/syntax/diag"
	"github.com/grafana/alloy/syntax/parser"
	"github.com/grafana/alloy/syntax/printer"
	"github.com/prometheus/common/model"
	"go.yaml.in/yaml/v3"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// A Note is something that the result does not have, or has in another way.
type Note struct {
	Line int // of the source
	Text string
}

// String returns the note for people.
func (n Note) String() string { return fmt.Sprintf("line %d: %s", n.Line, n.Text) }

// A Source is a configuration that is to be converted.
type Source struct {
	Text []byte
	Name string // of its file; "-": it has none
	// Dir is the absolute path of the folder that Name starts from if it is relative. A path in
	// a configuration of Prometheus starts from the folder of the file that it is in, and is
	// absolute in the result. "" leaves paths as they are.
	Dir string
	// Files returns the files that match a pattern, in order. Nil: others are not read.
	Files func(pattern string) []File

	omitted []omission
}

// resolveDir returns the absolute path of the folder that a file is in; "": it is not known.
func (s Source) resolveDir(name string) string {
	switch {
	case s.Dir == "" || name == "-":
		return ""
	case filepath.IsAbs(name):
		return filepath.Dir(name)
	}
	return filepath.Join(s.Dir, filepath.Dir(name))
}

var (
	errEmpty      = errors.New("this is no configuration: it is empty")
	errNoSettings = errors.New("this is no configuration: it has no settings")
)

// parseYAML reads YAML whose root is a mapping.
func parseYAML(name string, text []byte) (*yaml.Node, error) {
	var root yaml.Node
	if err := yaml.Unmarshal(text, &root); err != nil {
		return nil, convertYAMLError(name, text, err)
	}
	// This finds keys that are there twice, and aliases that would fill the memory.
	if err := root.Decode(new(any)); err != nil {
		return nil, convertYAMLError(name, text, err)
	}
	if len(root.Content) == 0 {
		return nil, errEmpty
	}
	if root.Content[0].Kind != yaml.MappingNode {
		return nil, errNoSettings
	}
	resolveAliases(root.Content[0], map[*yaml.Node]bool{})
	return root.Content[0], nil
}

// resolveAliases puts in the place of each alias what it stands for, and into each mapping what is
// merged into it. It changes n, and leaves out comments.
func resolveAliases(n *yaml.Node, done map[*yaml.Node]bool) {
	if done[n] {
		return
	}
	done[n] = true
	n.Anchor, n.HeadComment, n.LineComment, n.FootComment = "", "", "", ""
	for i, inner := range n.Content {
		if inner.Kind == yaml.AliasNode {
			inner = inner.Alias
			n.Content[i] = inner
		}
		resolveAliases(inner, done)
	}
	if n.Kind == yaml.MappingNode {
		expandMergeKeys(n)
	}
}

// expandMergeKeys replaces <<, which adds settings of other mappings that n does not have itself.
func expandMergeKeys(n *yaml.Node) {
	var own, merged []*yaml.Node
	for key, value := range mappingPairs(n) {
		if key.Tag == "!!merge" {
			merged = append(merged, listOf(value)...)
		} else {
			own = append(own, key, value)
		}
	}
	n.Content = own
	for _, from := range merged {
		for key, value := range mappingPairs(from) {
			if get(n, key.Value) == nil {
				n.Content = append(n.Content, key, value)
			}
		}
	}
}

// Format returns the format of a configuration: "otelcol", "promtail" or "prometheus".
func Format(text []byte) string {
	root, err := parseYAML("", text)
	if get(root, "service") != nil || get(root, "exporters") != nil {
		return "otelcol"
	}
	if err == nil && (get(root, "clients") != nil || get(root, "client") != nil || get(root, "positions") != nil) {
		return "promtail"
	}
	return "prometheus"
}

// A Result is what comes of a configuration.
type Result struct {
	Text  []byte
	Notes []Note
	// Mistakes are those for which the program that the configuration is for refuses it.
	Mistakes diag.Diagnostics

	name    string // of the source
	origins []origin
}

// A writer writes components into one file.
type writer struct {
	kinds  map[string]reflect.Type // of arguments, by the name of the kind
	out    bytes.Buffer            // with marks: see mark
	marked []*yaml.Node
	lines  sourceLines // of the source
	notes  []Note
	errs   diag.Diagnostics
	labels map[string]bool          // of components, by kind and label
	quote  func(text string) string // writes a text as an expression

	validated bool // the original program's own code reports misspelled settings
}

func newWriter(from Source, kinds []component.Kind) *writer {
	w := &writer{kinds: map[string]reflect.Type{}, labels: map[string]bool{}, quote: strconv.Quote}
	w.lines.addFile(sourceFile{name: from.Name, dir: from.resolveDir(from.Name)}, from.Text)
	for _, k := range kinds {
		w.kinds[k.Name] = k.Arguments()
	}
	return w
}

func (w *writer) addNote(n *yaml.Node, format string, args ...any) {
	w.notes = append(w.notes, Note{Line: n.Line, Text: fmt.Sprintf(format, args...)})
}

// unsupportedSettings are valid settings whose names resemble those of supported ones.
var unsupportedSettings = []string{"max_version", "username_file", "username_ref", "password_ref", "credentials_ref", "client_secret_ref", "ca_ref", "cert_ref", "key_ref"}

// reportUnknown notes a setting that has no counterpart. A misspelling of a known one is a mistake.
func (w *writer) reportUnknown(key *yaml.Node, known []string, format string, args ...any) {
	if !w.validated && !slices.Contains(known, key.Value) && !slices.Contains(unsupportedSettings, key.Value) {
		if suggestion := graph.DidYouMean(key.Value, known); suggestion != "" {
			w.addError(key, "unknown setting %q%s", key.Value, suggestion)
			return
		}
	}
	w.addNote(key, format, args...)
}

// addError reports what the program that the source is for refuses, too.
func (w *writer) addError(n *yaml.Node, format string, args ...any) {
	w.errs = append(w.errs, w.lines.newError(n, format, args...))
}

// checkKeys reports the settings of n that are not known: the others are read one by one.
func (w *writer) checkKeys(n *yaml.Node, known ...string) {
	for key := range mappingPairs(n) {
		if !slices.Contains(known, key.Value) {
			w.reportUnknown(key, known, "%s has no counterpart and is left out", key.Value)
		}
	}
}

// finish returns the file in its canonical form.
func (w *writer) finish() (Result, error) {
	text, origins := w.extractOrigins()
	file, err := parser.ParseFile("converted", text)
	if err != nil {
		return Result{}, fmt.Errorf("BUG: the converted file cannot be read: %w\n%s", err, text)
	}
	var out bytes.Buffer
	if err := printer.Fprint(&out, file); err != nil {
		return Result{}, err
	}
	slices.SortStableFunc(w.notes, func(a, b Note) int { return cmp.Compare(a.Line, b.Line) })
	for i, n := range w.notes {
		if f, line := w.lines.findFile(n.Line); f.includeLine > 0 {
			w.notes[i] = Note{Line: f.includeLine, Text: fmt.Sprintf("%s, line %d: %s", f.name, line, n.Text)}
		}
	}
	return Result{
		name:     w.lines.files[0].name,
		Text:     append(bytes.TrimRight(out.Bytes(), "\n"), '\n'),
		Notes:    slices.Compact(w.notes), // several jobs can report the same global setting
		Mistakes: graph.Sort(w.errs),
		origins:  origins,
	}, nil
}

var invalidLabelChars = regexp.MustCompile(`[^A-Za-z0-9_]+`)

// allocateLabel returns a label for a component that no other of the kind has.
func (w *writer) allocateLabel(kind, preferred string) string {
	name := invalidLabelChars.ReplaceAllString(preferred, "_")
	if name == "" || name[0] >= '0' && name[0] <= '9' || slices.Contains([]string{"null", "true", "false"}, name) {
		name = "_" + name
	}
	for i, try := 2, name; ; i, try = i+1, fmt.Sprintf("%s_%d", name, i) {
		if !w.labels[kind+" "+try] {
			w.labels[kind+" "+try] = true
			return try
		}
	}
}

// A field is an argument or a block of a type.
type field struct {
	name     string // in the language
	block    bool
	required bool
	t        reflect.Type
}

// fieldsOf returns the arguments and blocks of a struct, or of a list of them, by name.
func fieldsOf(t reflect.Type) map[string]field {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	out := map[string]field{}
	for f := range t.Fields() {
		name, kind, _ := strings.Cut(f.Tag.Get("alloy"), ",")
		kind, _, optional := strings.Cut(kind, ",")
		switch kind {
		case "squash":
			for name, inner := range fieldsOf(f.Type) {
				out[name] = inner
			}
		case "attr", "block", "enum":
			out[name] = field{name: name, block: kind == "block", required: !optional, t: f.Type}
		}
	}
	return out
}

// renamedSettings are settings that have another name in the language.
var renamedSettings = map[string]string{
	"always_scrape_classic_histograms": "scrape_classic_histograms",
	"extra_scrape_metrics":             "extra_metrics",
	"fallback_scrape_protocol":         "scrape_fallback_protocol",
	"ca":                               "ca_pem",
	"cert":                             "cert_pem",
	"key":                              "key_pem",
}

// mappingPairs returns the keys and values of a mapping.
func mappingPairs(n *yaml.Node) func(yield func(key, value *yaml.Node) bool) {
	return func(yield func(key, value *yaml.Node) bool) {
		if n == nil || n.Kind != yaml.MappingNode {
			return
		}
		for i := 0; i+1 < len(n.Content); i += 2 {
			if !yield(n.Content[i], n.Content[i+1]) {
				return
			}
		}
	}
}

// get returns a value of a mapping, or nil.
func get(n *yaml.Node, name string) *yaml.Node {
	for key, value := range mappingPairs(n) {
		if key.Value == name {
			return value
		}
	}
	return nil
}

// writeBody writes the settings of n that the arguments of type t have, but for those in done,
// which the caller has written or means to.
func (w *writer) writeBody(n *yaml.Node, t reflect.Type, done ...string) {
	fields := fieldsOf(t)
	for key, value := range mappingPairs(n) {
		if slices.Contains(done, key.Value) || value.Tag == "!!null" {
			continue
		}
		w.out.WriteString(w.markOrigin(key))
		name := cmp.Or(renamedSettings[key.Value], key.Value)
		f, known := fields[name]
		if !known {
			f, known = fields[strings.TrimSuffix(name, "s")] // write_relabel_configs: a block each
		}
		switch {
		case !known:
			w.reportUnknown(key, slices.AppendSeq(slices.Clone(done), maps.Keys(fields)), "%s has no counterpart and is left out", key.Value)
		case f.block:
			w.writeFieldBlocks(f, value)
		case f.name == "http_headers":
			w.writeHeaders(value)
		case f.name == "files" || strings.HasSuffix(f.name, "_file"):
			fmt.Fprintf(&w.out, "%s = %s\n", f.name, w.formatPaths(value, f.t))
		default:
			fmt.Fprintf(&w.out, "%s = %s\n", f.name, w.formatValue(value, f.t))
		}
		w.out.WriteString(w.markOrigin(n))
	}
}

// writeFieldBlocks writes a block, or one for each item of a list.
func (w *writer) writeFieldBlocks(f field, n *yaml.Node) {
	items := []*yaml.Node{n}
	if n.Kind == yaml.SequenceNode {
		items = n.Content
	}
	for _, item := range items {
		w.out.WriteString(w.markOrigin(item) + f.name + " {\n")
		w.writeBody(withoutZero(item, "token_file_path"), f.t)
		w.writeMissingArguments(f, item)
		w.out.WriteString("}\n")
	}
}

// writeHeaders writes http_headers, whose values are listed by how secret they are.
func (w *writer) writeHeaders(n *yaml.Node) {
	w.out.WriteString("http_headers = {\n")
	for name, header := range mappingPairs(n) {
		var values []string
		if files := get(header, "files"); len(listOf(files)) > 0 {
			w.addNote(files, "http_headers > %s > files has no counterpart: use local.file", name.Value)
		}
		for _, v := range listOf(get(header, "values"), get(header, "secrets")) { // in the order of the request
			values = append(values, w.formatString(v))
		}
		w.checkKeys(header, "values", "secrets", "files")
		fmt.Fprintf(&w.out, "%q = [%s],\n", name.Value, strings.Join(values, ", "))
	}
	w.out.WriteString("}\n")
}

var textUnmarshaler = reflect.TypeFor[encoding.TextUnmarshaler]()

// formatString returns a value as a string.
func (w *writer) formatString(n *yaml.Node) string { return w.markOrigin(n) + w.quote(n.Value) }

// formatValue returns a value as an argument of type t takes it.
func (w *writer) formatValue(n *yaml.Node, t reflect.Type) string {
	return w.markOrigin(n) + w.formatUnmarked(n, t)
}

// formatPaths returns one or more paths as literal does. They work from wherever the result runs.
func (w *writer) formatPaths(n *yaml.Node, t reflect.Type) string {
	quote := w.quote
	f, _ := w.lines.findFile(n.Line)
	defer func() { w.quote = quote }()
	w.quote = func(path string) string {
		if f.dir != "" && path != "" && !filepath.IsAbs(path) {
			path = filepath.Join(f.dir, path)
		}
		return quote(path)
	}
	return w.formatValue(n, t)
}

func (w *writer) formatUnmarked(n *yaml.Node, t reflect.Type) string {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch {
	case t == reflect.TypeFor[time.Duration]():
		return w.quote(formatDuration(n.Value))
	case reflect.PointerTo(t).Implements(textUnmarshaler):
		return w.quote(n.Value)
	}
	switch t.Kind() {
	case reflect.Slice:
		items := n.Content
		if n.Kind == yaml.ScalarNode && n.Tag != "!!null" {
			items = []*yaml.Node{n}
		}
		var list []string
		for _, item := range items {
			list = append(list, w.formatValue(item, t.Elem()))
		}
		return "[" + strings.Join(list, ", ") + "]"
	case reflect.Map:
		var list strings.Builder
		for key, value := range mappingPairs(n) {
			fmt.Fprintf(&list, "%q = %s, ", key.Value, w.formatValue(value, t.Elem()))
		}
		return "{" + strings.TrimSuffix(list.String(), ", ") + "}"
	case reflect.Bool:
		var value bool // YAML has several words for it
		if n.Decode(&value) == nil {
			return strconv.FormatBool(value)
		}
		if quoted, err := strconv.ParseBool(n.Value); err == nil { // stages of Promtail accept strings
			return strconv.FormatBool(quoted)
		}
		if hasVariable(n.Value) {
			return fmt.Sprintf(`encoding.from_yaml(coalesce(%s, "false"))`, w.quote(n.Value))
		}
	case reflect.Int, reflect.Int64, reflect.Uint, reflect.Uint32, reflect.Uint64, reflect.Float64:
		var number float64
		if n.Decode(&number) == nil && !math.IsInf(number, 0) && !math.IsNaN(number) {
			return strconv.FormatFloat(number, 'f', -1, 64)
		}
	}
	if n.Tag == "!!null" {
		return `""`
	}
	return w.quote(n.Value)
}

// formatDuration returns a duration as the language has it, which knows no days.
func formatDuration(text string) string {
	d, err := model.ParseDuration(text)
	if err != nil {
		return text
	}
	out := time.Duration(d).String()
	for _, zero := range []string{"m0s", "h0m"} {
		if strings.HasSuffix(out, zero) {
			out = strings.TrimSuffix(out, zero[1:])
		}
	}
	return out
}
