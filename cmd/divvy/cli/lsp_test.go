package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/testkit/script"
)

// cursorMark stands for the cursor in a transcript.
const cursorMark = "‸"

// TestEditorSessions runs transcripts of an editor. Their commands are:
//
//	file NAME           write the input to the disk
//	open NAME           open the input, or else the file on the disk; it may contain the cursor
//	at NAME TEXT        put the cursor into the first occurrence of a text
//	close NAME, link NAME TARGET, setenv NAME VALUE
//	flags FLAG..., plain               set the flags of the server; turn snippets off
//	diagnostics, hover, definition, references, symbols
//	complete [PREFIX]   list the items whose labels have that prefix
//	accept LABEL, fix TITLE, rename LABEL, format      request edits, and apply them
func TestEditorSessions(t *testing.T) {
	script.Run(t, "testdata/editor/*.txt", func(t *testing.T) func(script.Command) string {
		e := newTestEditor(t)
		t.Chdir(e.dir)

		return func(c script.Command) string {
			return strings.ReplaceAll(e.runCommand(c), e.dir+"/", "")
		}
	})
}

func (e *testEditor) runCommand(c script.Command) string {
	argument := strings.Join(c.Words[1:], " ")

	switch c.Words[0] {
	case "file":
		return runScriptCommand(e.t.(*testing.T), c)
	case "open":
		e.open(argument, cmp.Or(c.Input, e.read(argument)))
	case "at":
		e.moveCursor(c.Words[1], strings.Join(c.Words[2:], " "))
	case "close":
		delete(e.buffers, argument)
	case "link":
		if err := os.Symlink(c.Words[2], c.Words[1]); err != nil {
			e.t.Fatal(err)
		}
	case "setenv":
		e.t.Setenv(c.Words[1], c.Words[2])
	case "flags":
		e.flags = c.Words[1:]
	case "plain":
		e.lacksSnippets = true
	default:
		return e.runRequest(c.Words[0], argument)
	}
	return ""
}

func (e *testEditor) runRequest(command, argument string) string {
	switch command {
	case "diagnostics":
		return e.showDiagnostics()
	case "hover":
		var hover struct{ Contents struct{ Value string } }
		e.request("hover", nil, &hover)
		return cmp.Or(hover.Contents.Value, "nothing") + "\n"
	case "definition", "references":
		return e.showLocations(command)
	case "symbols":
		var symbols []editorSymbol
		e.request("documentSymbol", nil, &symbols)
		return formatSymbols(symbols, "")
	case "complete":
		return e.showItems(argument)
	case "accept":
		return e.acceptItem(argument)
	case "fix":
		return e.applyFix(argument)
	case "rename":
		var edit workspaceEdit
		return e.request("rename", map[string]any{"newName": argument}, &edit) + e.applyAll(edit)
	case "format":
		var edits []textEdit
		e.request("formatting", map[string]any{"options": map[string]any{"tabSize": 4, "insertSpaces": true}}, &edits)
		e.buffers[e.current] = applyEdits(e.read(e.current), edits)
		return e.buffers[e.current]
	}

	e.t.Fatalf("unknown command %q", command)
	return ""
}

func (e *testEditor) open(name, text string) {
	e.current = name
	e.cursor = max(0, strings.Index(text, cursorMark))
	e.buffers[name] = strings.Replace(text, cursorMark, "", 1)
}

func (e *testEditor) moveCursor(name, marked string) {
	text := e.read(name)
	start := strings.Index(text, strings.Replace(marked, cursorMark, "", 1))
	if start < 0 {
		e.t.Fatalf("%s lacks %s", name, marked)
	}

	e.open(name, text)
	e.cursor = start + strings.Index(marked, cursorMark)
}

// read returns the text of an open file, or else that on the disk.
func (e *testEditor) read(name string) string {
	if text, ok := e.buffers[name]; ok {
		return text
	}

	text, _ := os.ReadFile(filepath.Join(e.dir, name)) // a new file is empty
	return string(text)
}

// quote returns the place of a range, and its line with the range between « and ».
func (e *testEditor) quote(name string, r textRange) string {
	text := e.read(name)
	start, end := r.Start.offsetIn(text), r.End.offsetIn(text)

	before := text[strings.LastIndexByte(text[:start], '\n')+1 : start]
	after, _, _ := strings.Cut(text[end:], "\n")
	return fmt.Sprintf("%s:%d: %s«%s»%s", name, r.Start.Line+1, strings.TrimLeft(before, "\t"), text[start:end], after)
}

func (e *testEditor) showDiagnostics() string {
	var out strings.Builder
	byFile := e.diagnose()
	for _, name := range slices.Sorted(maps.Keys(byFile)) {
		for _, d := range byFile[name] {
			fmt.Fprintf(&out, "%s\n  %s: %s\n", e.quote(name, d.Range), d.severityName(), d.Message)
		}
	}
	return cmp.Or(out.String(), "none\n")
}

func (e *testEditor) showLocations(method string) string {
	var locations []struct {
		URI   string
		Range textRange
	}
	e.request(method, map[string]any{"context": map[string]any{"includeDeclaration": false}}, &locations)

	var out strings.Builder
	for _, l := range locations {
		out.WriteString(e.quote(e.toName(l.URI), l.Range) + "\n")
	}
	return cmp.Or(out.String(), "nothing\n")
}

type editorSymbol struct {
	Name     string
	Range    textRange
	Children []editorSymbol
}

func formatSymbols(symbols []editorSymbol, indent string) string {
	var out strings.Builder
	for _, s := range symbols {
		fmt.Fprintf(&out, "%s%s, lines %d to %d\n", indent, s.Name, s.Range.Start.Line+1, s.Range.End.Line+1)
		out.WriteString(formatSymbols(s.Children, indent+"  "))
	}
	return out.String()
}

type completionItem struct {
	Label, Detail string
	TextEdit      textEdit
}

func (e *testEditor) complete() []completionItem {
	var list struct{ Items []completionItem }
	e.request("completion", nil, &list)
	return list.Items
}

func (e *testEditor) showItems(prefix string) string {
	var out strings.Builder
	for _, item := range e.complete() {
		if strings.HasPrefix(item.Label, prefix) {
			fmt.Fprintf(&out, "%s  %s\n", item.Label, item.Detail)
		}
	}
	return cmp.Or(out.String(), "nothing\n")
}

// acceptItem returns the text with an item, and leaves the buffer as it is.
func (e *testEditor) acceptItem(label string) string {
	for _, item := range e.complete() {
		if item.Label == label {
			return e.showChanges(e.current, applyEdits(e.read(e.current), []textEdit{item.TextEdit}))
		}
	}
	return "not offered\n"
}

// applyFix lists the fixes at the cursor, and applies the one whose title ends with name.
func (e *testEditor) applyFix(name string) string {
	var actions []struct {
		Title string
		Edit  workspaceEdit
	}
	position := toPosition(e.read(e.current), e.cursor)
	params := map[string]any{"range": textRange{position, position}, "context": map[string]any{"diagnostics": []any{}}}
	e.request("codeAction", params, &actions)

	var out, changes strings.Builder
	for _, a := range actions {
		out.WriteString(a.Title + "\n")
		if strings.HasSuffix(a.Title, " "+name) {
			changes.WriteString(e.applyAll(a.Edit))
		}
	}
	return cmp.Or(out.String(), "nothing\n") + changes.String()
}

type workspaceEdit struct{ Changes map[string][]textEdit }

// applyAll opens the files of an edit, changes them, and returns the new lines.
func (e *testEditor) applyAll(edit workspaceEdit) string {
	var out strings.Builder
	for _, uri := range slices.Sorted(maps.Keys(edit.Changes)) {
		name := e.toName(uri)
		text := applyEdits(e.read(name), edit.Changes[uri])
		out.WriteString(e.showChanges(name, text))
		e.buffers[name] = text
	}
	return out.String()
}

// showChanges returns the lines of text that a file lacks.
func (e *testEditor) showChanges(name, text string) string {
	old := strings.Split(e.read(name), "\n")

	var out strings.Builder
	for i, line := range strings.Split(text, "\n") {
		if at := slices.Index(old, line); at >= 0 {
			old = old[at+1:]
		} else {
			fmt.Fprintf(&out, "%s:%d: %s\n", name, i+1, line)
		}
	}
	return out.String()
}

func TestEditorGetsErrorsForBadMessages(t *testing.T) {
	f := func(input string, wantCode int, want ...string) {
		t.Helper()
		var out strings.Builder
		code := execute([]string{"lsp"}, console{variant: testVariant(), in: strings.NewReader(input), out: &out, err: &out})

		for _, text := range want {
			if code != wantCode || !strings.Contains(out.String(), text) {
				t.Errorf("%q: got the exit code %d and\n%s\nwant %d and %s", input, code, &out, wantCode, text)
			}
		}
	}

	shutdown := frameMessage("shutdown", 9, nil)
	exit := frameMessage("exit", 0, nil)
	position := json.RawMessage(`{"textDocument":{"uri":"file:///a.alloy"},"position":{"line":0,"character":0}}`)

	f(shutdown+exit+"more", 0, `"id":9,"result":null`)
	f(exit, 1, "without shutdown")
	f("Content-Length: 1\r\n\r\n{"+shutdown, 0, `"code":-32700`, `"id":9`)
	f(frameMessage("unknown", 1, nil)+frameMessage("$/unknown", 0, nil)+shutdown, 0, `"code":-32601`, `"id":9`)
	f(frameMessage("textDocument/hover", 1, []int{1}), 0, `"code":-32602`)
	f(frameMessage("textDocument/hover", 1, position), 0, "a.alloy is not open")
	f("prometheus.scrape \"a\" { }\n", 1, "an editor must start this command")
}

func TestEditorOpensNoConnection(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			t.Error("the language server has opened a connection")
		}
	}
	server.Start()
	defer server.Close()

	e := newTestEditor(t)
	e.open("main.alloy", strings.ReplaceAll(`
import.http "web" { url = "SERVER/module.alloy" }
import.git "git" {
	repository = "SERVER/modules.git"
	path       = "module.alloy"
}

web.first "a" { }
git.second "b" { }

remote.http "address" { url = "SERVER/address" }
discovery.http "targets" { url = remote.http.address.content }
`, "SERVER", server.URL))

	for _, cursor := range []string{"web.‸first", "git.‸second", "address.‸content"} {
		e.moveCursor("main.alloy", cursor)
		for _, request := range []string{"complete", "hover", "definition", "references"} {
			e.runRequest(request, "")
		}
	}

	// An invalid file would not be evaluated.
	if diagnostics := e.showDiagnostics(); strings.Contains(diagnostics, "error") {
		t.Errorf("the configuration is invalid:\n%s", diagnostics)
	}
}
