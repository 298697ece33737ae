// Package convert translates configurations of other programs to divvy's language.
//
//	YAML ─► nodes ─► component arguments, matched by name ─► text
//
// Alloy's components use the argument names of Prometheus, so one writer handles all of them. It
// walks a part of the source together with a component's argument type, and writes the settings
// that both have. Every other setting gets a Note with its line number.
//
// Invariant: the result produces the same series as the source. A setting whose default differs is
// written explicitly.
//
// Invariant: every omitted setting has a Note. In the components of a Collector, only the settings
// in omittedSettings are omitted, and any other that cannot be converted is an error.
//
// A Result maps each part of its text to a source position, so that errors can be shown in the
// original file.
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
	"unicode/utf8"

	"github.com/grafana/alloy/syntax/diag"
	"github.com/grafana/alloy/syntax/parser"
	"github.com/grafana/alloy/syntax/printer"
	"github.com/prometheus/common/model"
	"go.yaml.in/yaml/v3"

	textfile "github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// A Note describes a setting that the result omits or handles differently.
type Note struct {
	Line int // of the source
	Text string
	File string // name of the overlay that has the line; "" for the source's own text
}

// String returns the line number and the text.
func (n Note) String() string { return fmt.Sprintf("line %d: %s", n.Line, n.Text) }

// A Source is a configuration that is to be converted.
type Source struct {
	Text []byte
	Name string // file name; "-" if there is none
	// Dir is the absolute directory against which a relative Name is resolved. Paths in a
	// Prometheus configuration are relative to the directory of their file, and become absolute in
	// the result. If Dir is "", paths are unchanged.
	Dir string
	// Files returns the files that match a pattern, in order. If it is nil, included files are not
	// read.
	Files func(pattern string) []File
	// Overlays are further files of a Collector's configuration, which are merged into Text in order.
	// The other formats ignore them.
	Overlays []File

	omitted []omission
}

// resolveDir returns the absolute directory of a file, or "" if it is unknown.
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
	errEmpty      = errors.New("this is not a configuration: it is empty")
	errNoSettings = errors.New("this is not a configuration: it has no settings")
)

// parseYAML parses a document whose root is a mapping, and resolves its aliases.
func parseYAML(name string, text []byte) (*yaml.Node, error) {
	var root yaml.Node
	if err := yaml.Unmarshal(text, &root); err != nil {
		return nil, convertYAMLError(name, text, err)
	}

	// Decoding detects duplicate keys, and aliases whose expansion would exhaust memory.
	if err := root.Decode(new(any)); err != nil {
		return nil, convertYAMLError(name, text, err)
	}

	if len(root.Content) == 0 {
		return nil, errEmpty
	}
	if root.Content[0].Kind != yaml.MappingNode {
		return nil, errNoSettings
	}
	if err := findMistypedScalar(root.Content[0]); err != nil {
		return nil, convertYAMLError(name, text, err)
	}

	resolveAliases(root.Content[0], map[*yaml.Node]bool{})
	return root.Content[0], nil
}

// findMistypedScalar returns an error for the first text that is valid YAML, but has curly quotes in
// place of straight ones, or an invisible character at its start.
func findMistypedScalar(n *yaml.Node) error {
	first, _ := utf8.DecodeRuneInString(n.Value)
	isPlain := n.Kind == yaml.ScalarNode && n.Style == 0
	if what := textfile.DescribeLookAlike(first); isPlain && what != "" {
		return fmt.Errorf("line %d: column %d has %s", n.Line, n.Column, what)
	}

	for _, inner := range n.Content {
		if err := findMistypedScalar(inner); err != nil {
			return err
		}
	}
	return nil
}

// resolveAliases replaces aliases with their targets, expands merge keys and removes comments. It
// modifies n.
func resolveAliases(n *yaml.Node, done map[*yaml.Node]bool) {
	if done[n] {
		return
	}
	done[n] = true

	n.Anchor = ""
	n.HeadComment = ""
	n.LineComment = ""
	n.FootComment = ""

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

// expandMergeKeys replaces each << key with the merged settings that n does not set itself.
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

	hasClients := get(root, "clients") != nil || get(root, "client") != nil
	hasPositions := get(root, "positions") != nil
	if err == nil && (hasClients || hasPositions) {
		return "promtail"
	}
	return "prometheus"
}

// A Result is a converted configuration.
type Result struct {
	Text  []byte
	Notes []Note
	// ArgumentErrors lists the errors for which the original program would reject the source.
	ArgumentErrors diag.Diagnostics

	name    string // of the source
	origins []origin
}

// A writer writes components into one file.
type writer struct {
	kinds  map[string]reflect.Type // argument types by component name
	out    bytes.Buffer            // contains markers: see markOrigin
	marked []*yaml.Node
	lines  sourceLines // of the source
	notes  []Note
	errs   diag.Diagnostics
	labels map[string]bool          // labels in use, keyed by component type and label
	quote  func(text string) string // converts a string to an expression

	source Source

	validated  bool // the original program's own code reports misspelled settings
	strict     bool // an unsupported setting is an error instead of a note
	keepsPaths bool // relative paths refer to the working directory, not to the source's
}

func newWriter(from Source, kinds []component.Kind) *writer {
	w := &writer{kinds: map[string]reflect.Type{}, labels: map[string]bool{}, quote: strconv.Quote, source: from}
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
var unsupportedSettings = []string{
	"max_version", "username_file", "username_ref", "password_ref", "credentials_ref", "client_secret_ref",
	"ca_ref", "cert_ref", "key_ref",
}

// reportUnknown adds a note for an unsupported setting, or an error if it is a misspelling of a
// known one or the writer is strict.
func (w *writer) reportUnknown(key *yaml.Node, known []string, format string, args ...any) {
	if !w.validated && !slices.Contains(known, key.Value) && !slices.Contains(unsupportedSettings, key.Value) {
		if suggestion := graph.DidYouMean(key.Value, known); suggestion != "" {
			w.addError(key, "unknown setting %q%s", key.Value, suggestion)
			return
		}
	}
	w.reportUnsupported(key, format, args...)
}

// reportUnsupported adds the note for an omitted setting, or an error if the writer is strict.
func (w *writer) reportUnsupported(key *yaml.Node, format string, args ...any) {
	if w.strict {
		w.addError(key, "the setting %q is unknown or not supported here; remove it", key.Value)
		return
	}
	w.addNote(key, format, args...)
}

func (w *writer) addError(n *yaml.Node, format string, args ...any) {
	d := w.lines.newError(n, format, args...)
	if cause := textfile.FindLookAlikeIn(n.Value); cause != "" {
		d.Message += "; it has " + cause
	}
	w.errs = append(w.errs, d)
}

// checkKind reports the settings of n with these names that are neither empty nor of the given kind.
func (w *writer) checkKind(n *yaml.Node, kind yaml.Kind, names ...string) {
	want := "a mapping"
	if kind == yaml.SequenceNode {
		want = "a list"
	}

	for _, name := range names {
		if value := get(n, name); value != nil && value.Kind != kind && value.Tag != "!!null" {
			w.addError(value, "%s must be %s", name, want)
		}
	}
}

// checkKeys reports the keys of n that are not in known. The caller converts the known ones.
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
		name:           w.lines.files[0].name,
		Text:           append(bytes.TrimRight(out.Bytes(), "\n"), '\n'),
		Notes:          slices.Compact(w.notes), // several jobs can report the same global setting
		ArgumentErrors: graph.Sort(w.errs),
		origins:        origins,
	}, nil
}

var invalidLabelChars = regexp.MustCompile(`[^A-Za-z0-9_]+`)

// allocateLabel returns a valid label that is unique for the component type.
func (w *writer) allocateLabel(kind, preferred string) string {
	name := invalidLabelChars.ReplaceAllString(preferred, "_")
	startsWithDigit := name != "" && name[0] >= '0' && name[0] <= '9'
	if name == "" || startsWithDigit || slices.Contains([]string{"null", "true", "false"}, name) {
		name = "_" + name
	}

	label := name
	for i := 2; w.labels[kind+" "+label]; i++ {
		label = fmt.Sprintf("%s_%d", name, i)
	}
	w.labels[kind+" "+label] = true
	return label
}

// A field is an argument or a block of a type.
type field struct {
	name     string // in divvy's language
	block    bool
	required bool
	t        reflect.Type
}

// fieldsOf returns the arguments and blocks of a struct, or of a list of them, by name. t is nil for
// a block of a component that this build lacks.
func fieldsOf(t reflect.Type) map[string]field {
	if t == nil {
		return nil
	}

	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}

	out := map[string]field{}
	for f := range t.Fields() {
		name, kind, _ := strings.Cut(f.Tag.Get("alloy"), ",")
		kind, _, optional := strings.Cut(kind, ",")

		switch kind {
		case "squash":
			maps.Copy(out, fieldsOf(f.Type))
		case "attr", "block", "enum":
			out[name] = field{name: name, block: kind == "block", required: !optional, t: f.Type}
		}
	}
	return out
}

// renamedSettings maps settings to their argument names where the two differ.
var renamedSettings = map[string]string{
	"always_scrape_classic_histograms": "scrape_classic_histograms",
	"extra_scrape_metrics":             "extra_metrics",
	"fallback_scrape_protocol":         "scrape_fallback_protocol",
	"ca":                               "ca_pem",
	"cert":                             "cert_pem",
	"key":                              "key_pem",
}

// mappingPairs iterates over the keys and values of a mapping. It is empty for other nodes and nil.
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

// getKey returns a key of a mapping, or nil.
func getKey(n *yaml.Node, name string) *yaml.Node {
	for key := range mappingPairs(n) {
		if key.Value == name {
			return key
		}
	}
	return nil
}

// writeBody writes the settings of n as arguments of type t. It skips the settings in done, which
// the caller handles.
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
			f, known = fields[strings.TrimSuffix(name, "s")] // write_relabel_configs becomes one block per item
		}

		switch {
		case !known:
			names := slices.AppendSeq(slices.Clone(done), maps.Keys(fields))
			w.reportUnknown(key, names, "%s has no counterpart and is left out", key.Value)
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

// writeHeaders writes http_headers, merging the plain and secret values of each header.
func (w *writer) writeHeaders(n *yaml.Node) {
	w.out.WriteString("http_headers = {\n")
	for name, header := range mappingPairs(n) {
		if files := get(header, "files"); len(listOf(files)) > 0 {
			w.reportUnsupported(getKey(header, "files"), "http_headers > %s > files has no counterpart: use local.file", name.Value)
		}

		var values []string
		for _, v := range listOf(get(header, "values"), get(header, "secrets")) { // in the order of the request
			values = append(values, w.formatString(v))
		}

		w.checkKeys(header, "values", "secrets", "files")
		fmt.Fprintf(&w.out, "%q = [%s],\n", name.Value, strings.Join(values, ", "))
	}
	w.out.WriteString("}\n")
}

var textUnmarshaler = reflect.TypeFor[encoding.TextUnmarshaler]()

// formatString returns a scalar as a string expression with an origin marker.
func (w *writer) formatString(n *yaml.Node) string { return w.markOrigin(n) + w.quote(n.Value) }

// formatValue returns n as an expression of type t with an origin marker.
func (w *writer) formatValue(n *yaml.Node, t reflect.Type) string {
	return w.markOrigin(n) + w.formatUnmarked(n, t)
}

// formatPaths is like formatValue, but makes paths absolute, so that they do not depend on the
// working directory.
func (w *writer) formatPaths(n *yaml.Node, t reflect.Type) string {
	if w.keepsPaths {
		return w.formatValue(n, t)
	}
	f, _ := w.lines.findFile(n.Line)

	quote := w.quote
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
		var value bool // YAML has several spellings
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

// formatDuration converts a Prometheus duration to Go's syntax, which has no unit for days.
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
