package cli

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/divvy-collector/divvy/cmd/divvy/node"
	"github.com/divvy-collector/divvy/components"
	"github.com/divvy-collector/divvy/editors/assist"
	"github.com/divvy-collector/divvy/editors/help"
	"github.com/divvy-collector/divvy/editors/outline"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// An editedExample is a file of examples/ with a comment of non-ASCII text before each argument and
// block. It is alone in its folder.
type editedExample struct {
	name, text string
	workspace  assist.Workspace
}

var statementStart = regexp.MustCompile(`(?m)^\t*([\w.]+ *(=|\{|"\w+" \{))`)

func forEachExample(t *testing.T, test func(*testing.T, editedExample)) {
	names, err := filepath.Glob("../../../examples/*.alloy")
	if err != nil || len(names) == 0 {
		t.Fatalf("no examples: %v", err)
	}
	workspace := newEditorWorkspace()

	for _, name := range names {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}

		text := statementStart.ReplaceAllStringFunc(string(source), func(line string) string {
			statement := strings.TrimLeft(line, "\t")
			return line[:len(line)-len(statement)] + "/* é😀 */ " + statement
		})
		t.Run(filepath.Base(name), func(t *testing.T) {
			test(t, editedExample{filepath.Join(t.TempDir(), "main.alloy"), text, workspace})
		})
	}
}

func experimentalConfig() node.Config {
	cfg := node.DefaultConfig(testVariant())
	cfg.Stability = component.Experimental
	return cfg
}

func newEditorWorkspace() assist.Workspace {
	return assist.NewWorkspace(assist.NewLanguage(describeLanguage(".", experimentalConfig())), nil)
}

func (x editedExample) open(text string) (assist.Workspace, *outline.File) {
	w := x.workspace.WithFile(x.name, text)
	return w, w.File(x.name)
}

func (x editedExample) listErrors(text string) []string {
	w, _ := x.open(text)

	var messages []string
	for _, d := range w.Diagnose()[x.name] {
		if !d.IsWarning {
			messages = append(messages, d.Message)
		}
	}
	return messages
}

// A plannedUse is a reference as the pipeline resolves it.
type plannedUse struct {
	outline.Span
	export string // the ID of the block and the name of its export
	target int    // the offset of the block
}

// listUses returns the references in an example, including those in its modules.
func (x editedExample) listUses(t *testing.T) []plannedUse {
	cfg := describeLanguage(x.name, experimentalConfig())
	words := graph.Words{Kinds: cfg.Kinds, Imports: pipeline.Imports(cfg.Kinds)}
	file, ds := graph.ParseFile(x.name, []byte(x.text))
	if len(ds) > 0 {
		t.Fatal(ds)
	}
	root, _ := graph.NewLanguage(words).Root(file.Body) // it lacks the global blocks

	var uses []plannedUse
	for pending := []*graph.Module{root}; len(pending) > 0; pending = pending[1:] {
		for _, n := range pending[0].Nodes {
			if n.Template != nil {
				pending = append(pending, n.Template)
			}
			if n.Declare != nil {
				pending = append(pending, n.Declare.Body)
			}

			for _, use := range n.ListUses() {
				start := use.Errorf("").StartPos.Offset
				span := outline.Span{Start: start, End: start + len(use.String())}
				uses = append(uses, plannedUse{span, use.To.ID() + "." + use.Path[0], use.To.Block.NamePos.Offset()})
			}
		}
	}
	return uses
}

func TestEditorDiagnosticsEqualThoseOfValidate(t *testing.T) {
	rounds := testenv.Pick(10, 100)
	if testenv.IsShort(t) {
		rounds = 3
	}

	forEachExample(t, func(t *testing.T, x editedExample) {
		e := newTestEditor(t)
		for seed := range uint64(rounds) {
			text := damageText(x.text, seed)
			e.buffers["main.alloy"] = text

			var got []diagnostic
			for _, d := range e.diagnose()["main.alloy"] {
				offset := d.Range.Start.offsetIn(text)
				column := offset - strings.LastIndexByte(text[:offset], '\n')
				got = append(got, diagnostic{d.severityName(), "", d.Range.Start.Line + 1, column, d.Message})
			}

			if want := validateText(t, filepath.Join(e.dir, "main.alloy"), text); !slices.Equal(got, want) {
				t.Fatalf("seed %d: got\n%v\nwant\n%v\nfor\n%s", seed, got, want, text)
			}
		}
	})
}

var wordPattern = regexp.MustCompile(`\w+`)

// damageText returns a text with some typing errors, or without any for the seed 0.
func damageText(text string, seed uint64) string {
	random := rand.New(rand.NewPCG(seed, uint64(len(text))))
	typos := []string{"", "", "x", "x", "x", "ü", "_", ".", `"`, "{", "😀"}

	for range min(seed, 3) {
		words := wordPattern.FindAllStringIndex(text, -1)
		end := words[random.IntN(len(words))][1]
		text = text[:end-1] + typos[random.IntN(len(typos))] + text[end:]
	}
	return text
}

// validateText returns the diagnostics of divvy validate, without the name of the file.
func validateText(t *testing.T, name, text string) []diagnostic {
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}

	var out bytes.Buffer
	execute([]string{"validate", "--json", name}, console{variant: testVariant(), out: &out, err: &out})

	var result validation
	if err := json.Unmarshal(out.Bytes(), &result); err != nil {
		t.Fatalf("%v in %s", err, &out)
	}
	for i := range result.Diagnostics {
		result.Diagnostics[i].File = ""
	}
	return result.Diagnostics
}

func TestEditorOffersExactlyTheReferencesThatFit(t *testing.T) {
	unfitting := regexp.MustCompile(`should be |is a secret|does not exist|has no export|cycle|itself`)
	checked := 0

	forEachExample(t, func(t *testing.T, x editedExample) {
		for _, use := range x.listUses(t) {
			before, after := x.text[:use.Start], x.text[use.End:]
			w, f := x.open(before + after)
			if after[0] == '[' { // without the reference, its index is a list
				w, f = x.open(x.text)
			}

			items := slices.DeleteFunc(w.Complete(f, use.Start).Items, func(i assist.Item) bool {
				return i.Kind != assist.ReferenceItem
			})
			if !slices.ContainsFunc(items, func(i assist.Item) bool { return i.Label == use.export }) {
				t.Errorf("%s is not offered at offset %d", use.export, use.Start)
			}

			for _, item := range items {
				checked++
				if messages := x.listErrors(before + item.Text + after); slices.ContainsFunc(messages, unfitting.MatchString) {
					t.Errorf("%s is offered in place of %s: %q", item.Text, use.export, messages)
				}
			}
		}
	})

	if checked < 100 {
		t.Errorf("only %d references were offered", checked)
	}
}

func TestEditorResolvesReferencesAsThePipelineDoes(t *testing.T) {
	forEachExample(t, func(t *testing.T, x editedExample) {
		w, f := x.open(x.text)
		for _, use := range x.listUses(t) {
			labelEnd := use.Start + strings.LastIndexByte(use.export, '.')
			if got, _ := w.FindDefinition(f, labelEnd); got.Start != use.target {
				t.Errorf("%s is defined at offset %d, want %d", use.export, got.Start, use.target)
			}
		}
	})
}

func TestRenameThereAndBackRestoresTheBytes(t *testing.T) {
	forEachExample(t, func(t *testing.T, x editedExample) {
		e := newTestEditor(t)
		rename := func(cursor int, label string) string {
			e.cursor = cursor

			var edit workspaceEdit
			e.request("rename", map[string]any{"newName": label}, &edit)
			e.applyAll(edit)
			return e.buffers["main.alloy"]
		}

		_, f := x.open(x.text)
		for s := range f.Root.Descendants() {
			isInModule := slices.Contains([]string{"", "declare", "template"}, s.Parent.Name.Text)
			if s.Label.Text == "" || !isInModule {
				continue
			}

			e.open("main.alloy", x.text)
			renamed := rename(s.Label.Start, "größe")
			if messages := x.listErrors(renamed); renamed == x.text || messages != nil {
				t.Fatalf("%s: %q in\n%s", s.ID(), messages, renamed)
			}

			if restored := rename(strings.LastIndex(renamed, "größe"), s.Label.Text); restored != x.text {
				t.Fatalf("%s: got\n%s", s.ID(), restored)
			}
		}
	})
}

// Only make long tries every prefix with all features; package outline always reads all of them.
func TestEditorHandlesEveryPrefix(t *testing.T) {
	step := testenv.Pick(7, 1)
	if testenv.IsShort(t) {
		step = 37
	}

	forEachExample(t, func(t *testing.T, x editedExample) {
		for end := 0; end <= len(x.text); end += step {
			if utf8.ValidString(x.text[:end]) {
				useAllFeatures(t, x, x.text[:end], end)
			}
		}
	})
}

func FuzzEditor(f *testing.F) {
	f.Add("declare \"a\" {\n\ta \"x\" { b = a.x.c }\n\targument \"b\" { }\n\texport \"c\" { value = a.x.c }\n}\na \"y\" { b =  }", 100)
	f.Add("foreach \"f\" {\n\tvar = \"v\"\n\ttemplate { loki.echo \"\" { } loki.relabel { forward_to = [ } }", 84)
	f.Add("import.file \"é\" { filename = sys.env(\"\" }\né.x \"😀\" { = {", 45)

	workspace := newEditorWorkspace()
	f.Fuzz(func(t *testing.T, text string, cursor int) {
		if cursor >= 0 && cursor <= len(text) && utf8.ValidString(text) {
			useAllFeatures(t, editedExample{name: "untitled:1", workspace: workspace}, text, cursor)
		}
	})
}

// useAllFeatures checks that no feature panics or returns a place outside the text.
func useAllFeatures(t *testing.T, x editedExample, text string, cursor int) {
	w, f := x.open(text)
	completion := w.Complete(f, cursor)
	if !completion.Touches(cursor) {
		t.Fatalf("completion at offset %d replaces %v in\n%s", cursor, completion.Span, text)
	}

	_, hovered := w.Hover(f, cursor)
	edits, _, _ := w.Rename(f, cursor, "renamed")
	locations := append(w.FindReferences(f, cursor, true), assist.Location{File: f, Span: hovered})

	for _, d := range w.Diagnose()[x.name] {
		locations = append(locations, d.Location)
		edits = append(edits, d.ListFixes()...)
	}
	for _, e := range edits {
		locations = append(locations, e.Location)
	}

	for _, l := range locations {
		if l.Start < 0 || l.Start > l.End || l.End > len(l.File.Text) {
			t.Fatalf("%v is not in\n%s", l.Span, l.File.Text)
		}
	}
}

// Each completed block parses, and has all that the checker requires.
func TestCompletedBlocksHaveTheirRequiredArguments(t *testing.T) {
	x := editedExample{name: "untitled:1", workspace: newEditorWorkspace()}
	w, f := x.open("")

	items := w.Complete(f, 0).Items
	if len(items) < 100 {
		t.Fatalf("only %d types are offered", len(items))
	}

	incomplete := regexp.MustCompile(`needs the (argument|block) "|needs a label|unknown (argument|block|component) "`)
	for _, item := range items {
		_, ds := graph.ParseFile("", []byte(item.Text))
		if messages := x.listErrors(item.Text); len(ds) > 0 || slices.ContainsFunc(messages, incomplete.MatchString) {
			t.Errorf("%q in\n%s", messages, item.Text)
		}
	}
}

func TestEveryArgumentOfAComponentHasHelp(t *testing.T) {
	index := help.Load()

	var check func(component string, path []string, block reflect.Type)
	check = func(component string, path []string, block reflect.Type) {
		for _, f := range graph.ListFields(block) {
			inner := append(slices.Clone(path), f.Name)
			if index.DescribeArgument(component, inner).Meaning == "" {
				t.Errorf("%s has no help for %q", component, inner)
			}

			isRecursive := slices.Contains(path, f.Name)
			if f.IsBlock && !isRecursive {
				check(component, inner, f.Type)
			}
		}
	}

	for _, k := range components.All() {
		if !k.IsMissing {
			check(k.Name, nil, k.Arguments())
		}
	}
}

func TestEachComponentWithAQueueDeclaresIt(t *testing.T) {
	ignoresItsQueue := []string{"otelcol.exporter.debug", "otelcol.exporter.prometheus_server"}
	isQueue := func(f graph.Field) bool { return f.Name == "wal" || f.Name == "sending_queue" }

	for _, k := range components.All() {
		if !slices.ContainsFunc(graph.ListFields(k.Arguments()), isQueue) || slices.Contains(ignoresItsQueue, k.Name) {
			continue
		}

		if !k.Traits.Has(component.StoresQueue) {
			t.Errorf("%s would lose its queue in a rename; declare component.StoresQueue", k.Name)
		}
	}
}
