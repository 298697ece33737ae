package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
)

// A testEditor is a client of divvy lsp that shares no code with it. Each request is a whole
// session, which opens all buffers first.
type testEditor struct {
	t             testing.TB
	dir           string
	flags         []string
	lacksSnippets bool

	buffers map[string]string // the open files, by their path in dir
	current string
	cursor  int
}

func newTestEditor(t testing.TB) *testEditor {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return &testEditor{t: t, dir: dir, buffers: map[string]string{}}
}

func (e *testEditor) toURI(name string) string {
	return (&url.URL{Scheme: "file", Path: filepath.Join(e.dir, name)}).String()
}

func (e *testEditor) toName(uri string) string {
	u, err := url.Parse(uri)
	if err != nil {
		e.t.Fatal(err)
	}
	return strings.TrimPrefix(u.Path, e.dir+"/")
}

// frameMessage returns a request, or a notification if id is 0.
func frameMessage(method string, id int, params any) string {
	message := map[string]any{"jsonrpc": "2.0", "method": method}
	if id != 0 {
		message["id"] = id
	}
	if params != nil {
		message["params"] = params
	}

	body, _ := json.Marshal(message)
	return fmt.Sprintf("Content-Length: %d\r\n\r\n%s", len(body), body)
}

type serverMessage struct {
	ID     int
	Method string
	Result json.RawMessage
	Error  struct{ Message string }
	Params struct {
		URI         string
		Message     string
		Diagnostics []editorDiagnostic
	}
}

var messageHeader = regexp.MustCompile(`Content-Length: \d+\r\n\r\n`)

// runSession returns the messages of the server in a session with one further message.
func (e *testEditor) runSession(message string) []serverMessage {
	type object = map[string]any
	completion := object{"completionItem": object{"snippetSupport": !e.lacksSnippets}}
	input := frameMessage("initialize", 1, object{
		"rootUri":      e.toURI(""),
		"capabilities": object{"textDocument": object{"completion": completion}},
	})

	for name, text := range e.buffers {
		document := object{"uri": e.toURI(name), "languageId": "alloy", "version": 1, "text": text}
		input += frameMessage("textDocument/didOpen", 0, object{"textDocument": document})
	}
	input += message + frameMessage("shutdown", 3, nil) + frameMessage("exit", 0, nil)

	var out, errOut bytes.Buffer
	code := execute(append([]string{"lsp"}, e.flags...), console{variant: testVariant(), in: strings.NewReader(input), out: &out, err: &errOut})
	if code != 0 || errOut.Len() > 0 {
		e.t.Fatalf("exit code %d: %s", code, &errOut)
	}

	var messages []serverMessage
	for _, body := range messageHeader.Split(out.String(), -1)[1:] {
		var m serverMessage
		if err := json.Unmarshal([]byte(body), &m); err != nil {
			e.t.Fatalf("%v in %s", err, body)
		}
		messages = append(messages, m)
	}
	return messages
}

// request sends a request for the cursor with further parameters, and decodes its result. It
// returns the errors and warnings that the user would see.
func (e *testEditor) request(method string, further map[string]any, result any) string {
	params := map[string]any{
		"textDocument": map[string]any{"uri": e.toURI(e.current)},
		"position":     toPosition(e.buffers[e.current], e.cursor),
	}
	maps.Copy(params, further)

	var shown strings.Builder
	for _, m := range e.runSession(frameMessage("textDocument/"+method, 2, params)) {
		switch {
		case m.Method == "window/showMessage":
			shown.WriteString("warning: " + m.Params.Message + "\n")
		case m.Error.Message != "" && method == "rename":
			shown.WriteString("error: " + m.Error.Message + "\n")
		case m.Error.Message != "":
			e.t.Fatal(m.Error.Message)
		case m.ID == 2:
			if err := json.Unmarshal(m.Result, result); err != nil {
				e.t.Fatalf("%v in %s", err, m.Result)
			}
		}
	}
	return shown.String()
}

type editorDiagnostic struct {
	Range    textRange
	Severity int
	Message  string
}

func (d editorDiagnostic) severityName() string {
	return []string{1: "error", 2: "warning"}[d.Severity]
}

// diagnose returns the latest diagnostics of each file.
func (e *testEditor) diagnose() map[string][]editorDiagnostic {
	byFile := map[string][]editorDiagnostic{}
	for _, m := range e.runSession("") {
		switch m.Method {
		case "textDocument/publishDiagnostics":
			byFile[e.toName(m.Params.URI)] = m.Params.Diagnostics
		case "window/showMessage":
			e.t.Fatal(m.Params.Message)
		}
	}
	return byFile
}

type textPosition struct {
	Line      int `json:"line"`
	Character int `json:"character"`
}

type textRange struct {
	Start textPosition `json:"start"`
	End   textPosition `json:"end"`
}

type textEdit struct {
	Range   textRange
	NewText string
}

func toPosition(text string, offset int) textPosition {
	lines := strings.Split(text[:offset], "\n")
	return textPosition{len(lines) - 1, len(utf16.Encode([]rune(lines[len(lines)-1])))}
}

func (p textPosition) offsetIn(text string) int {
	lines := strings.SplitAfter(text, "\n")
	units := utf16.Encode([]rune(lines[p.Line]))[:p.Character]
	return len(strings.Join(lines[:p.Line], "")) + len(string(utf16.Decode(units)))
}

func applyEdits(text string, edits []textEdit) string {
	edits = slices.SortedFunc(slices.Values(edits), func(a, b textEdit) int {
		return cmp.Compare(b.Range.Start.offsetIn(text), a.Range.Start.offsetIn(text))
	})

	for _, edit := range edits {
		text = text[:edit.Range.Start.offsetIn(text)] + edit.NewText + text[edit.Range.End.offsetIn(text):]
	}
	return text
}
