package lsp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"sync"

	"go.lsp.dev/jsonrpc2"
	"go.lsp.dev/protocol"
	"go.lsp.dev/uri"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/editors/assist"
	"github.com/divvy-collector/divvy/editors/outline"
)

// A server is the connection to one editor. Its checks use only stream and state.
type server struct {
	cfg    Config
	stream jsonrpc2.Stream
	state  *cell.Cell[*snapshot]

	hasSnippets bool // the editor supports them
	canWatch    bool // the editor can report changes on the disk
	isShutDown  bool
}

// Serve responds to an editor until it sends exit or closes in.
func Serve(cfg Config, in io.Reader, out io.Writer) error {
	s := &server{
		cfg: cfg,
		stream: jsonrpc2.NewStream(struct {
			io.ReadCloser
			io.Writer
		}{io.NopCloser(in), out}),
		state: cell.New(newSnapshot(assist.NewWorkspace(cfg.Language, nil), map[string]document{})),
	}

	ctx, stop := context.WithCancel(context.Background())
	initial := s.state.Load()
	var checks sync.WaitGroup
	checks.Go(func() { s.runChecks(ctx, initial) })
	defer checks.Wait()
	defer stop()

	return s.readMessages(ctx)
}

// readMessages replaces the library's connection, which runs handlers concurrently or cannot stop
// while it reads the standard input.
func (s *server) readMessages(ctx context.Context) error {
	for {
		message, _, err := s.stream.Read(ctx)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, jsonrpc2.ErrParse), errors.Is(err, jsonrpc2.ErrInvalidRequest):
			s.send(jsonrpc2.NewResponse(jsonrpc2.ID{}, nil, err))
		case err != nil:
			return fmt.Errorf("read a message of the Language Server Protocol: %w; an editor must start this command", err)
		}

		switch m := message.(type) {
		case *jsonrpc2.Call:
			result, err := s.handle(m.Method(), m.Params())
			s.send(jsonrpc2.NewResponse(m.ID(), result, err))
		case *jsonrpc2.Notification:
			if m.Method() == protocol.MethodExit {
				return s.exit()
			}
			if _, err := s.handle(m.Method(), m.Params()); err != nil && !errors.Is(err, jsonrpc2.ErrMethodNotFound) {
				s.showWarning(err.Error())
			}
		}
	}
}

// A handler decodes the parameters of a method, and returns its result.
type handler func(s *server, params []byte) (any, error)

var handlers = map[string]handler{
	protocol.MethodInitialize:                     newHandler((*server).initialize),
	protocol.MethodInitialized:                    (*server).watchFiles,
	protocol.MethodShutdown:                       (*server).shutDown,
	protocol.MethodTextDocumentDidOpen:            newHandler((*server).didOpen),
	protocol.MethodTextDocumentDidChange:          newHandler((*server).didChange),
	protocol.MethodTextDocumentDidClose:           newHandler((*server).didClose),
	protocol.MethodTextDocumentDidSave:            (*server).checkAgain,
	protocol.MethodWorkspaceDidChangeWatchedFiles: (*server).checkAgain,
	protocol.MethodTextDocumentCompletion:         newHandler((*server).complete),
	protocol.MethodTextDocumentHover:              newHandler((*server).hover),
	protocol.MethodTextDocumentDefinition:         newHandler((*server).findDefinition),
	protocol.MethodTextDocumentReferences:         newHandler((*server).findReferences),
	protocol.MethodTextDocumentDocumentSymbol:     newHandler((*server).listSymbols),
	protocol.MethodTextDocumentPrepareRename:      newHandler((*server).prepareRename),
	protocol.MethodTextDocumentRename:             newHandler((*server).rename),
	protocol.MethodTextDocumentCodeAction:         newHandler((*server).listFixes),
	protocol.MethodTextDocumentFormatting:         newHandler((*server).format),
}

func newHandler[P any](method func(*server, *P) (any, error)) handler {
	return func(s *server, data []byte) (any, error) {
		var params P
		if err := protocol.Unmarshal(data, &params); err != nil {
			return nil, jsonrpc2.Errorf(jsonrpc2.InvalidParams, "decode the parameters: %v", err)
		}
		return method(s, &params)
	}
}

// handle returns the encoded result of a method.
func (s *server) handle(method string, params []byte) (encoded []byte, err error) {
	h := handlers[method]
	if h == nil {
		return nil, jsonrpc2.ErrMethodNotFound
	}

	err = recoverPanic(func() error {
		result, err := h(s, params)
		if err != nil {
			return err
		}

		encoded, err = protocol.Marshal(result)
		return err
	})
	return encoded, err
}

// send ignores errors, because the input of an editor that has gone away ends too.
func (s *server) send(m jsonrpc2.Message) { _, _ = s.stream.Write(context.Background(), m) }

func (s *server) notify(method string, params any) {
	if encoded, err := protocol.Marshal(params); err == nil {
		s.send(jsonrpc2.NewNotification(method, encoded))
	}
}

func (s *server) showWarning(text string) {
	s.notify(protocol.MethodWindowShowMessage, &protocol.ShowMessageParams{Type: protocol.MessageTypeWarning, Message: text})
}

func (s *server) initialize(p *protocol.InitializeParams) (any, error) {
	if d := p.Capabilities.TextDocument; d != nil && d.Completion != nil && d.Completion.CompletionItem != nil {
		supported := d.Completion.CompletionItem.SnippetSupport
		s.hasSnippets = supported != nil && *supported
	}
	if w := p.Capabilities.Workspace; w != nil && w.DidChangeWatchedFiles != nil {
		supported := w.DidChangeWatchedFiles.DynamicRegistration
		s.canWatch = supported != nil && *supported
	}

	s.state.Set(newSnapshot(assist.NewWorkspace(s.cfg.Language, listRoots(p)), map[string]document{}))

	return &protocol.InitializeResult{
		ServerInfo: protocol.ServerInfo{Name: "divvy", Version: protocol.NewOptional(s.cfg.Version)},
		Capabilities: protocol.ServerCapabilities{
			TextDocumentSync: &protocol.TextDocumentSyncOptions{
				OpenClose: new(true),
				Change:    new(protocol.TextDocumentSyncKindFull),
				Save:      protocol.Boolean(true),
			},
			CompletionProvider:         &protocol.CompletionOptions{TriggerCharacters: []string{".", "[", `"`}},
			HoverProvider:              protocol.Boolean(true),
			DefinitionProvider:         protocol.Boolean(true),
			ReferencesProvider:         protocol.Boolean(true),
			DocumentSymbolProvider:     protocol.Boolean(true),
			RenameProvider:             &protocol.RenameOptions{PrepareProvider: new(true)},
			CodeActionProvider:         protocol.Boolean(true),
			DocumentFormattingProvider: protocol.Boolean(true),
		},
	}, nil
}

// listRoots returns the directories that the editor has opened.
func listRoots(p *protocol.InitializeParams) []string {
	var roots []string
	folders, _ := p.WorkspaceFolders.Get()
	for _, folder := range folders {
		roots = append(roots, toName(folder.URI))
	}

	//lint:ignore SA1019 Editors without workspace folders send only this.
	if root := p.RootURI; root != nil && len(roots) == 0 {
		roots = append(roots, toName(*root))
	}
	return roots
}

// watchFiles asks the editor to report changes of the files that are not open. Its response is ignored.
func (s *server) watchFiles([]byte) (any, error) {
	const params = `{"registrations":[{"id":"files","method":"workspace/didChangeWatchedFiles",` +
		`"registerOptions":{"watchers":[{"globPattern":"**/*.alloy"}]}}]}`

	if s.canWatch {
		s.send(jsonrpc2.NewCall(jsonrpc2.NewNumberID(1), protocol.MethodClientRegisterCapability, []byte(params)))
	}
	return nil, nil
}

func (s *server) shutDown([]byte) (any, error) {
	s.isShutDown = true
	return nil, nil
}

func (s *server) exit() error {
	if !s.isShutDown {
		return errors.New("the editor sent exit without shutdown")
	}
	return nil
}

func (s *server) didOpen(p *protocol.DidOpenTextDocumentParams) (any, error) {
	d := p.TextDocument
	s.state.Set(s.state.Load().withFile(toName(d.URI), d.Text, document{string(d.URI), d.Version}))
	return nil, nil
}

func (s *server) didChange(p *protocol.DidChangeTextDocumentParams) (any, error) {
	d := p.TextDocument
	for _, change := range p.ContentChanges {
		whole, ok := change.(*protocol.TextDocumentContentChangeWholeDocument)
		if !ok {
			return nil, errors.New("the editor sent a part of a document, but divvy needs all of it")
		}
		s.state.Set(s.state.Load().withFile(toName(d.URI), whole.Text, document{string(d.URI), d.Version}))
	}
	return nil, nil
}

func (s *server) didClose(p *protocol.DidCloseTextDocumentParams) (any, error) {
	s.state.Set(s.state.Load().withoutFile(toName(p.TextDocument.URI)))
	return nil, nil
}

// checkAgain computes new diagnostics, because files on the disk may have changed.
func (s *server) checkAgain([]byte) (any, error) {
	old := s.state.Load()
	s.state.Set(newSnapshot(old.workspace, old.documents))
	return nil, nil
}

func (s *server) publishDiagnostics(state *snapshot, name string, list []assist.Diagnostic) {
	p := &protocol.PublishDiagnosticsParams{URI: toURI(state, name), Diagnostics: []protocol.Diagnostic{}}
	if d, ok := state.documents[name]; ok {
		p.Version = protocol.NewOptional(d.version)
	}

	for _, d := range list {
		p.Diagnostics = append(p.Diagnostics, toDiagnostic(d))
	}
	s.notify(protocol.MethodTextDocumentPublishDiagnostics, p)
}

// findFile returns the workspace and one of its open files.
func (s *server) findFile(id protocol.TextDocumentIdentifier) (assist.Workspace, *outline.File, error) {
	w := s.state.Load().workspace
	f := w.File(toName(id.URI))
	if f == nil {
		return w, nil, jsonrpc2.Errorf(jsonrpc2.InvalidParams, "%s is not open", id.URI)
	}
	return w, f, nil
}

var itemKinds = map[assist.ItemKind]protocol.CompletionItemKind{
	assist.ComponentItem: protocol.CompletionItemKindClass,
	assist.BlockItem:     protocol.CompletionItemKindStruct,
	assist.ArgumentItem:  protocol.CompletionItemKindProperty,
	assist.ValueItem:     protocol.CompletionItemKindValue,
	assist.ReferenceItem: protocol.CompletionItemKindVariable,
	assist.FunctionItem:  protocol.CompletionItemKindFunction,
}

func (s *server) complete(p *protocol.CompletionParams) (any, error) {
	w, f, err := s.findFile(p.TextDocument)
	if err != nil {
		return nil, err
	}

	c := w.Complete(f, toOffset(f, p.Position))
	replaced := toRange(f, c.Span)

	list := &protocol.CompletionList{IsIncomplete: c.IsFiltered, Items: []protocol.CompletionItem{}}
	for i, item := range c.Items {
		edit := &protocol.TextEdit{Range: replaced, NewText: item.IndentText(f.Indentation(c.Start))}
		converted := protocol.CompletionItem{
			Label:    item.Label,
			Kind:     itemKinds[item.Kind],
			SortText: protocol.NewOptional(fmt.Sprintf("%05d", i)),
			TextEdit: edit,
		}

		if item.Detail != "" {
			converted.Detail = protocol.NewOptional(item.Detail)
		}
		if item.Help != "" {
			converted.Documentation = toMarkup(item.Help)
		}
		if s.hasSnippets && item.Snippet != "" {
			edit.NewText = item.Snippet
			converted.InsertTextFormat = protocol.InsertTextFormatSnippet
			converted.FilterText = protocol.NewOptional(item.Label)
		}
		list.Items = append(list.Items, converted)
	}
	return list, nil
}

func (s *server) hover(p *protocol.HoverParams) (any, error) {
	w, f, err := s.findFile(p.TextDocument)
	if err != nil {
		return nil, err
	}

	text, span := w.Hover(f, toOffset(f, p.Position))
	if text == "" {
		return nil, nil
	}
	return &protocol.Hover{Contents: toMarkup(text), Range: new(toRange(f, span))}, nil
}

func (s *server) findDefinition(p *protocol.DefinitionParams) (any, error) {
	w, f, err := s.findFile(p.TextDocument)
	if err != nil {
		return nil, err
	}

	definition, ok := w.FindDefinition(f, toOffset(f, p.Position))
	if !ok {
		return nil, nil
	}
	return s.toLocations(definition), nil
}

func (s *server) findReferences(p *protocol.ReferenceParams) (any, error) {
	w, f, err := s.findFile(p.TextDocument)
	if err != nil {
		return nil, err
	}
	return s.toLocations(w.FindReferences(f, toOffset(f, p.Position), p.Context.IncludeDeclaration)...), nil
}

func (s *server) listSymbols(p *protocol.DocumentSymbolParams) (any, error) {
	_, f, err := s.findFile(p.TextDocument)
	if err != nil {
		return nil, err
	}
	return toSymbols(f.Root), nil
}

func (s *server) prepareRename(p *protocol.PrepareRenameParams) (any, error) {
	w, f, err := s.findFile(p.TextDocument)
	if err != nil {
		return nil, err
	}

	label, ok := w.FindLabel(f, toOffset(f, p.Position))
	if !ok {
		return nil, nil
	}
	return &protocol.PrepareRenamePlaceholder{Range: toRange(f, label), Placeholder: f.Text[label.Start:label.End]}, nil
}

func (s *server) rename(p *protocol.RenameParams) (any, error) {
	w, f, err := s.findFile(p.TextDocument)
	if err != nil {
		return nil, err
	}

	edits, warnings, err := w.Rename(f, toOffset(f, p.Position), p.NewName)
	if err != nil {
		return nil, jsonrpc2.NewError(jsonrpc2.Code(protocol.LSPErrorCodesRequestFailed), err.Error())
	}

	// Some editors show only the last message.
	if len(warnings) > 0 {
		s.showWarning(strings.Join(warnings, ".\n") + ".")
	}
	return s.toWorkspaceEdit(edits...), nil
}

func (s *server) listFixes(p *protocol.CodeActionParams) (any, error) {
	_, f, err := s.findFile(p.TextDocument)
	if err != nil {
		return nil, err
	}

	actions := []protocol.CodeAction{}
	for _, d := range s.state.Load().diagnose()[f.Name] {
		// The fixes of the whole line are offered, because that is where editors mark an error.
		r := toRange(f, d.Span)
		if r.End.Line < p.Range.Start.Line || r.Start.Line > p.Range.End.Line {
			continue
		}

		for _, fix := range d.ListFixes() {
			actions = append(actions, protocol.CodeAction{
				Title:       "Change to " + fix.Text,
				Kind:        new(protocol.CodeActionKindQuickFix),
				Diagnostics: []protocol.Diagnostic{toDiagnostic(d)},
				Edit:        s.toWorkspaceEdit(fix),
			})
		}
	}
	return actions, nil
}

func (s *server) format(p *protocol.DocumentFormattingParams) (any, error) {
	_, f, err := s.findFile(p.TextDocument)
	if err != nil {
		return nil, err
	}

	// A syntax error is already shown as a diagnostic.
	formatted, err := s.cfg.Format(f.Name, []byte(f.Text))
	if err != nil || string(formatted) == f.Text {
		return []protocol.TextEdit{}, nil
	}
	return []protocol.TextEdit{{Range: toRange(f, f.Root.Span), NewText: string(formatted)}}, nil
}

// toName returns the path of a file, or else the URI itself.
func toName(u uri.URI) string {
	parsed, err := uri.Parse(string(u))
	if err != nil || !parsed.IsFile() {
		return string(u)
	}
	return filepath.Clean(parsed.FsPath())
}

func toURI(state *snapshot, name string) uri.URI {
	if d, ok := state.documents[name]; ok {
		return uri.URI(d.uri)
	}
	if !filepath.IsAbs(name) {
		return uri.URI(name)
	}
	return uri.File(name)
}

func toOffset(f *outline.File, p protocol.Position) int {
	return f.ToOffset(outline.Position{Line: int(p.Line), Character: int(p.Character)})
}

func toRange(f *outline.File, s outline.Span) protocol.Range {
	convert := func(offset int) protocol.Position {
		p := f.ToPosition(offset)
		return protocol.Position{Line: uint32(p.Line), Character: uint32(p.Character)}
	}
	return protocol.Range{Start: convert(s.Start), End: convert(s.End)}
}

func toMarkup(markdown string) *protocol.MarkupContent {
	return &protocol.MarkupContent{Kind: protocol.MarkupKindMarkdown, Value: markdown}
}

func toDiagnostic(d assist.Diagnostic) protocol.Diagnostic {
	converted := protocol.Diagnostic{
		Range:    toRange(d.File, d.Span),
		Severity: protocol.DiagnosticSeverityError,
		Source:   protocol.NewOptional("divvy"),
		Message:  protocol.String(d.Message),
	}
	if d.IsWarning {
		converted.Severity = protocol.DiagnosticSeverityWarning
	}
	return converted
}

// toSymbols returns the blocks in a block.
func toSymbols(block *outline.Statement) []protocol.DocumentSymbol {
	symbols := []protocol.DocumentSymbol{}
	for _, s := range block.Body {
		if !s.HasBody || s.Name.Text == "" {
			continue
		}

		symbol := protocol.DocumentSymbol{
			Name:           s.Name.Text,
			Kind:           protocol.SymbolKindStruct,
			Range:          toRange(s.File, s.Span),
			SelectionRange: toRange(s.File, s.Header()),
			Children:       toSymbols(s),
		}
		if s.Label.Text != "" {
			symbol.Name += ` "` + s.Label.Text + `"`
			symbol.Kind = protocol.SymbolKindClass
		}
		symbols = append(symbols, symbol)
	}
	return symbols
}

func (s *server) toLocations(locations ...assist.Location) []protocol.Location {
	converted := []protocol.Location{}
	for _, l := range locations {
		converted = append(converted, protocol.Location{URI: toURI(s.state.Load(), l.File.Name), Range: toRange(l.File, l.Span)})
	}
	return converted
}

func (s *server) toWorkspaceEdit(edits ...assist.Edit) *protocol.WorkspaceEdit {
	changes := map[uri.URI][]protocol.TextEdit{}
	for _, e := range edits {
		u := toURI(s.state.Load(), e.File.Name)
		changes[u] = append(changes[u], protocol.TextEdit{Range: toRange(e.File, e.Span), NewText: e.Text})
	}
	return &protocol.WorkspaceEdit{Changes: changes}
}
