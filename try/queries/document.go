package queries

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/divvy-collector/divvy/base/charset"
)

// An object is a mapping of JSON or YAML.
type object = map[string]any

// lookup returns the value below some keys, or the zero value if it is missing or has another type.
func lookup[T any](node any, keys ...string) T {
	for _, key := range keys {
		parent, _ := node.(object)
		node = parent[key]
	}
	value, _ := node.(T)
	return value
}

const noQuery = "no query found"

// convertKeys returns a mapping as an object, or nil. In YAML, keys need not be strings.
func convertKeys(node any) object {
	mapping, ok := node.(map[any]any)
	if !ok {
		return lookup[object](node)
	}

	converted := object{}
	for name, value := range mapping {
		converted[fmt.Sprint(name)] = value
	}
	return converted
}

// Each level of embedding and each alias of YAML repeats text. A dashboard in the chart values in a
// ConfigMap has a depth of two.
const (
	maxEmbeddingDepth = 8
	maxDecodedBytes   = 2 * maxDocumentBytes // of all documents of a file
)

// opaqueField matches the fields of dashboards whose metric names are not in the text.
var opaqueField = regexp.MustCompile(`\b(gnetId|gzipJson|binaryData):|\bkind: *"?Grafana(Dashboard|LibraryPanel)\b`)

// addText adds the documents in the text of a part.
func (f *File) addText(text string, p part) {
	documents, err := decodeDocuments(text)
	if p.isFailedExport(text, documents) {
		f.addMissing(p.entry, "is empty, cut off or an error message; export it again, or leave it out")
		return
	}
	if err != nil {
		f.addInvalidText(text, p, err)
		return
	}
	if len(documents) == 0 {
		f.addProblem(NoQuery, p.entry, noQuery)
	}

	f.decodedBytes += measureStrings(documents)
	if f.decodedBytes > maxDecodedBytes || p.depth > maxEmbeddingDepth {
		f.addMissing(p.entry, "has too many aliases or embedded documents; split the file, or leave it out")
		return
	}

	for _, d := range documents {
		f.addDocument(d, p)
	}
}

// isFailedExport reports whether a file of JSON or YAML has what a failed download leaves behind. Invalid
// YAML is more likely a template.
func (p part) isFailedExport(text string, documents []any) bool {
	if !hasDataExtension(p.name) {
		return false
	}

	text = strings.TrimSpace(text)
	isJSON := filepath.Ext(strings.TrimSuffix(p.name, ".gz")) == ".json"
	if len(documents) == 0 {
		return isJSON || (p.depth == 0 && text == "")
	}

	first := documents[0]
	isText := lookup[string](first) != "" || (isJSON && !strings.ContainsAny(text, "{["))
	hasError := false
	for key, value := range lookup[object](first) {
		hasError = hasError || errorKey.MatchString(key) || (key == "dashboard" && value == nil)
	}
	return (isText || hasError) && !isEmbeddedDocument(text)
}

// errorKey matches the fields of the errors of APIs, and the start of kubectl's.
var errorKey = regexp.MustCompile(`(?i)^(errors?\b|message$|detail$)`)

func (f *File) addInvalidText(text string, p part, err error) {
	problem := "neither JSON nor YAML"
	if !p.isSecret {
		reason, _, _ := strings.Cut(strings.TrimPrefix(err.Error(), "yaml: "), "\n")
		problem += ": " + reason
	}

	// A README may show the same fields as an example, or have a single quotation mark.
	isCutOff := strings.HasSuffix(err.Error(), "found unexpected end of stream")
	if hasDataExtension(p.name) && (isCutOff || opaqueField.MatchString(text)) {
		f.addMissing(p.entry, problem+"; render or correct it")
		return
	}
	f.addUnread(text, p.entry, problem)
}

// measureStrings returns the total length of the strings in a node.
func measureStrings(node any) int {
	total := len(lookup[string](node))
	for _, element := range lookup[[]any](node) {
		total += measureStrings(element)
	}
	for name, value := range convertKeys(node) {
		total += len(name) + measureStrings(value)
	}
	return total
}

// decodeDocuments decodes a sequence of JSON values or of YAML documents.
func decodeDocuments(text string) ([]any, error) {
	text = charset.Text(text)
	documents, jsonErr := decodeAll(json.NewDecoder(strings.NewReader(text)).Decode)
	if jsonErr == nil {
		return documents, nil
	}

	documents, err := decodeAll(yaml.NewDecoder(strings.NewReader(text)).Decode)
	if err != nil && strings.HasPrefix(strings.TrimSpace(text), "{") {
		return nil, jsonErr
	}
	return documents, err
}

func decodeAll(decode func(any) error) (documents []any, err error) {
	for {
		var document any
		err := decode(&document)
		if errors.Is(err, io.EOF) {
			return documents, nil
		}
		if err != nil {
			return nil, err
		}

		if document != nil {
			documents = append(documents, document)
		}
	}
}

// addDocument adds the queries of a document, or else its text.
func (f *File) addDocument(document any, p part) {
	// Plain text is a valid YAML document. As an embedded document it would be decoded endlessly.
	if text, ok := document.(string); ok {
		f.addUnrelated(text, p.entry)
		return
	}

	kind := lookup[string](document, "kind")
	if items := lookup[[]any](document, "items"); strings.HasSuffix(kind, "List") && len(items) > 0 {
		for _, item := range items {
			f.addDocument(item, p)
		}
		return
	}

	w := walker{file: f, part: p}
	w.walk(document, "", position{entry: p.entry, dashboard: dashboard{plugins: f.plugins}})

	listsSources := lookup[[]any](document, "datasources") != nil
	if !w.isUnderstood && !listsSources {
		f.addUnrelated(fmt.Sprint(document), joinPlaces(p.entry, describeObject(document)))
	} else if len(w.otherTexts) > 0 && !f.isFetched {
		text := newUnreadText(strings.Join(w.otherTexts, "\n"), "names the metric outside the known queries")
		f.mentions = append(f.mentions, &query{entry: p.entry, unread: text})
	}
}

// A position is the context of a node in a document.
type position struct {
	entry     string // see part
	place     string // the panel, rule or variable
	templates string // legends and annotations, which may show labels
	record    string // the name of a recording rule

	dashboard  dashboard
	source     dataSource
	isKnown    bool // within a dashboard or a rule, whose queries are all found
	isInPanel  bool
	isVariable bool // the query may use Grafana's functions, such as label_values
	queryOptions

	library     *libraryModel // the enclosing definition
	isLinked    bool          // within a library panel, in the context of a dashboard that uses it
	combination *combination  // of the enclosing panel or rule
	operand     *operand      // the enclosing query of that combination
}

// queryOptions are the settings of Grafana that affect one query.
type queryOptions struct {
	panelStep      string        // the "Min interval" of the panel
	queryStep      string        // the "Min step" of the query
	timeRange      time.Duration // 0 if the file sets none; may be unknownRange
	showsExemplars bool
	variableRegex  string // extracts the options of a variable from the result

	panelSource, querySource string // see findSourceName
}

func (p position) describe() string { return joinPlaces(p.entry, p.place) }

func joinPlaces(outer, inner string) string {
	if outer == "" || inner == "" {
		return outer + inner
	}
	return outer + ", " + inner
}

// A walker finds the queries at any depth of a document, so that it needs no schema of the many
// versions and wrappers of dashboards and rules.
type walker struct {
	file         *File
	part         part
	isUnderstood bool // the document has a query for any data source

	otherTexts []string // outside dashboards and rules, such as the queries of an autoscaler
}

// walk visits the value of key, or an element of that value.
func (w *walker) walk(node any, key string, at position) {
	switch node := node.(type) {
	case string:
		w.visitString(node, key, at)
	case []any:
		for _, element := range node {
			w.walk(element, key, at)
		}
	case object, map[any]any:
		w.visitObject(convertKeys(node), key, at)
	}
}

var embeddedField = regexp.MustCompile(
	`\bexpr"?\s*:\s*\S|"(libraryPanel|templating)"\s*:|\bgnetId"?:|(?m:^ *dashboards(ConfigMaps)?: *$)`)

// isEmbeddedDocument reports whether a string is itself a document that has or refers to queries.
func isEmbeddedDocument(text string) bool {
	return strings.Contains(text, ":") && embeddedField.MatchString(text)
}

func (w *walker) visitString(text, key string, at position) {
	isQuery := key == "expr" || key == "query" || strings.HasSuffix(key, "_query") || key == "__legacyStringValue"
	switch {
	case isQuery:
		w.isUnderstood = true
		if at.source != lokiSource {
			at.source = at.findLanguage(text, key)
			w.file.addQuery(text, at)
		}
	case key == "queryType" && text == "serviceMap":
		w.file.addServiceGraph(at.describe())
	case isEmbeddedDocument(text):
		// kubectl apply stores a copy of the object in this annotation.
		if key != "kubectl.kubernetes.io/last-applied-configuration" {
			w.isUnderstood = true
			w.file.addText(text, w.part.embed(key, fmt.Sprintf("entry %q", key)))
		}
	case templateQuery.MatchString(text):
		w.file.addUnreadText(NotUnderstood, newUnreadTemplate(text), at)
	case !at.isKnown && strings.ContainsAny(text, "_:({"): // a plain word is a name or a kind
		w.otherTexts = append(w.otherTexts, text)
	}
}

// findLanguage returns the data source of a query, the value of key. Prometheus' plugin has its queries
// in expr, and those of variables in a function.
func (p position) findLanguage(text, key string) dataSource {
	expression, _ := unwrapVariableQuery(text)
	isBareVariable := p.isVariable && expression == text && !metricsCall.MatchString(text)

	if (p.isInPanel && key == "query") || (isBareVariable && p.source == unknownSource) {
		return otherSource
	}
	return p.source
}

func (w *walker) visitObject(o object, key string, at position) {
	if w.file.addManifest(o, w.part) {
		// Other parts of an enclosing document may still have queries in an unknown format.
		w.isUnderstood = w.isUnderstood || key == ""
		return
	}
	w.file.addChartValues(o, key)

	if key == "panels" { // a panel does not inherit from its row
		at.source = unknownSource
	}
	at.dashboard = at.dashboard.addVariables(o)
	at.source = at.dashboard.findSource(o, key, at.source)
	at = at.enter(o, key)
	at = at.enterCombination(o)

	if kind, spec := splitVariable(o); isVariableList(key) && kind != "" {
		at.place = fmt.Sprintf("variable %q", lookup[string](spec, "name"))
		at.source = at.dashboard.findSource(spec, key, at.source)
		at.isVariable = true
		at.variableRegex = lookup[string](spec, "regex")
		if kind == "query" {
			w.walk(spec["query"], "query", at)
		}
		return
	}

	w.file.addDataSource(o, key)
	at.library = w.visitLibraryPanel(o, key, at)
	for _, name := range slices.Sorted(maps.Keys(o)) {
		_, isText := o[name].(string)
		isLeftover := name == "query" && isText && lookup[string](o, "expr") != "" // of a former data source
		if !isLeftover {
			w.walk(o[name], name, at)
		}
	}
}

// enter returns the position within an object, which may be a rule, a panel or a query.
func (p position) enter(o object, key string) position {
	title := lookup[string](o, "title")
	_, hasTitle := o["title"]
	isPanel := o["targets"] != nil || (hasTitle && o["data"] != nil)

	switch {
	case lookup[string](o, "alert") != "":
		p.place = "alert " + strconv.Quote(lookup[string](o, "alert"))
		p.templates = fmt.Sprint(o["annotations"], o["labels"])
	case lookup[string](o, "record") != "":
		p.record = lookup[string](o, "record")
		p.place = "rule " + strconv.Quote(p.record)
	case isPanel && lookup[string](o, "record", "metric") != "": // a recording rule of Grafana
		p.record = lookup[string](o, "record", "metric")
		p.place = "rule " + strconv.Quote(p.record)
	case isPanel && o["condition"] != nil: // an alert rule of Grafana
		p.place = "alert " + strconv.Quote(title)
		p.templates = fmt.Sprint(o["annotations"], o["labels"])
	case isPanel && title == "" && o["id"] != nil:
		p.place = fmt.Sprintf("panel %v", o["id"])
	case isPanel:
		p.place = "panel " + strconv.Quote(title)
	case key == "annotations" && lookup[string](o, "spec", "name") != "":
		p.place = "annotation " + strconv.Quote(lookup[string](o, "spec", "name"))
	case key == "list" && lookup[string](o, "name") != "":
		p.place = "annotation " + strconv.Quote(lookup[string](o, "name"))
	}

	isDashboard := o["panels"] != nil || o["rows"] != nil || o["elements"] != nil || o["templating"] != nil
	p.isKnown = p.isKnown || isDashboard || key == "groups" || p.place != ""
	p.isInPanel = p.isInPanel || key == "panels"

	p.timeRange = cmp.Or(p.dashboard.findTimeRange(o), p.timeRange)
	if isPanel {
		p.panelStep = lookup[string](o, "interval")
		p.panelSource = findSourceName(o)
		p.querySource = ""
	} else {
		p.querySource = cmp.Or(findSourceName(o), p.querySource)
	}
	if o["expr"] != nil {
		p.queryStep = lookup[string](o, "interval")
		p.showsExemplars = lookup[bool](o, "exemplar")
		p.templates += lookup[string](o, "legendFormat")
	}
	return p
}
