// Package reference generates the page of each component type in docs/reference.
//
// Names, types and defaults come from the code. The descriptions of the arguments are written in
// the page itself and are preserved when it is regenerated. The text above the first table is
// free-form: the purpose of the component, an example, and the differences from Alloy. The text
// between the heading of a block and its table is preserved too.
//
// The index and the list of arguments without effect are generated from the pages.
package reference

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/web/manual"
)

// A Page documents a component type, or arguments that several types share.
type Page struct {
	Name      string
	Arguments reflect.Type // struct with alloy tags
	Exports   reflect.Type // the same, or nil

	// Defaults holds the literals of defaults that cannot be derived from the types. The key is the
	// innermost block and the name: "tls > insecure".
	Defaults map[string]string
}

// Update regenerates the page with the descriptions from old, and returns the names that lack a
// description. Types in shared are shown as links to their own pages.
func (p Page) Update(old string, shared map[reflect.Type]string) (text string, missing []string) {
	w := pageWriter{shared: shared, old: manual.ParseReference(old), defaults: p.Defaults}
	if w.old.Intro == "" {
		w.old.Intro = "# " + p.Name
		w.missing = append(w.missing, "introduction")
	}

	w.WriteString(w.old.Intro + "\n")
	w.writeSection(manual.ArgumentsHeading, p.Arguments)
	if p.Exports != nil {
		w.writeSection(manual.ExportsHeading, p.Exports)
	}
	return w.String(), w.missing
}

type pageWriter struct {
	strings.Builder
	shared   map[reflect.Type]string
	old      manual.ReferencePage
	defaults map[string]string
	missing  []string
}

func (w *pageWriter) writeSection(heading string, t reflect.Type) {
	w.WriteString("\n" + heading + "\n")

	list := Arguments(t, func(t reflect.Type) bool { return w.shared[t] != "" })
	if len(list) == 0 {
		w.WriteString("\nNone.\n")
	}

	byParent := map[string][]Argument{}
	for _, a := range list {
		byParent[a.Parent] = append(byParent[a.Parent], a)
	}
	w.writeBlock(heading, "", byParent)
}

// writeBlock writes the block at path, and then the blocks in it. A block without arguments gets a
// heading only if it has a text.
func (w *pageWriter) writeBlock(heading, path string, byParent map[string][]Argument) {
	list := byParent[path]
	text := ""
	if heading == manual.ArgumentsHeading {
		text = w.old.BlockTexts[path]
	}

	if path != "" && (len(list) > 0 || text != "") {
		fmt.Fprintf(w, "\n### `%s`\n", path)
	}
	if text != "" {
		w.WriteString("\n" + text + "\n")
	}
	w.writeTable(heading, list)

	for _, a := range list {
		if a.Name == "" {
			fmt.Fprintf(w, "\n%s %s.\n", manual.SharedArgumentsPrefix, w.formatLink(a.Type))
		}
	}

	for _, a := range list {
		if a.Block && a.Name != "" {
			w.writeBlock(heading, a.Path(), byParent)
		}
	}
}

// writeTable writes a row for each argument that has a name.
func (w *pageWriter) writeTable(heading string, list []Argument) {
	hasHeader := false
	for _, a := range list {
		if a.Name == "" {
			continue
		}

		if !hasHeader {
			w.writeTableHeader(heading)
			hasHeader = true
		}

		old, _ := w.old.FindRow(heading, a.Path())
		if old.Meaning == "" {
			w.missing = append(w.missing, strings.ToLower(strings.Trim(heading, "# "))+": "+a.Path())
		}
		fmt.Fprintf(w, "| `%s` | %s | %s | %s |\n", a.Name, w.formatType(a), w.formatDefault(heading, a), old.Meaning)
	}
}

func (w *pageWriter) writeTableHeader(heading string) {
	if heading == manual.ExportsHeading {
		w.WriteString("\n" + manual.TableHeaderPrefix + " | meaning |\n|---|---|---|---|\n")
		return
	}
	w.WriteString("\n" + manual.TableHeaderPrefix + " default | meaning |\n|---|---|---|---|\n")
}

func (w *pageWriter) formatLink(t reflect.Type) string {
	name := w.shared[t]
	return fmt.Sprintf("[%s](%s.md)", strings.ReplaceAll(name, "-", " "), name)
}

// formatType returns the type column for a.
func (w *pageWriter) formatType(a Argument) string {
	if !a.Block {
		return manual.TypeName(a.Type)
	}
	text := "block"
	if a.Type.Kind() == reflect.Slice {
		text = "blocks"
	}
	if t := Elem(a.Type); w.shared[t] != "" {
		return text + ": " + w.formatLink(t)
	}
	return text
}

// formatDefault returns the default column for a, in configuration syntax.
func (w *pageWriter) formatDefault(heading string, a Argument) string {
	innermost := Argument{Parent: a.Parent[strings.LastIndex(a.Parent, " ")+1:], Name: a.Name}
	switch {
	case heading == manual.ExportsHeading:
		return ""
	case a.Required:
		return "required"
	case a.Block || reflect.ValueOf(&a.Default).Elem().IsNil():
		return ""
	}
	text := cmp.Or(w.defaults[innermost.Path()], formatLiteral(a.Default))
	if text == "" || len(text) > 200 {
		return ""
	}
	return "`" + strings.ReplaceAll(text, "|", `\|`) + "`"
}

func formatLiteral(value any) string {
	switch v := value.(type) {
	case time.Duration:
		return formatDuration(v)
	case fmt.Stringer:
		isNil := reflect.ValueOf(v).Kind() == reflect.Pointer && reflect.ValueOf(v).IsNil()
		if isNil || v.String() == "" {
			return ""
		}
		return fmt.Sprintf("%q", v.String())
	}
	switch v := reflect.ValueOf(value); v.Kind() {
	case reflect.Bool, reflect.Float64, reflect.Float32:
		return fmt.Sprint(value)
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64, reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return fmt.Sprintf("%d", value)
	case reflect.String:
		if v.Len() > 0 {
			return fmt.Sprintf("%q", v.String())
		}
	case reflect.Slice, reflect.Map:
		if text, err := json.Marshal(value); err == nil && v.Len() > 0 {
			return strings.ReplaceAll(string(text), `","`, `", "`)
		}
	}
	return ""
}

// formatDuration quotes d without trailing zero units: 5m, not 5m0s.
func formatDuration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return `"` + text + `"`
}
