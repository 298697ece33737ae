package graph

import (
	"bytes"
	"strings"
	"unicode/utf8"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/diag"
	"github.com/grafana/alloy/syntax/parser"
	"github.com/grafana/alloy/syntax/token"

	"github.com/divvy-collector/divvy/pipeline/component"
)

// A Role classifies a Node.
type Role uint8

// Roles of nodes.
const (
	Component Role = iota // an instance of a component.Kind
	Config                // a global configuration block: logging, http
	Import                // the source of a library, such as import.file
	Custom                // an instance of a declare block
	Argument              // an argument block: an input of a module
	Export                // an export block: an output of a module
	Foreach               // a template and the collection that it is repeated for
)

// A Node is a block that is evaluated. A declare block only defines a name, and is not a Node.
type Node struct {
	Role   Role
	Name   string // prometheus.scrape, argument, math.add
	Label  string // "" for blocks without one
	Block  *ast.BlockStmt
	Kind   component.Kind // of a Component, Config or Import
	Module *Module        // the module that contains the block

	Refs  []Ref   // references in the expressions, without duplicates
	After []*Node // nodes that are evaluated before this one

	Declare  *Declare // definition of a Custom, unless From is set
	From     *Node    // the Import that has the declare block of a Custom
	Template *Module  // template of a Foreach

	// Unsound is true if a reported error prevents any evaluation of the node, even to find further
	// errors.
	Unsound bool

	functions Vars // see ListFunctions
}

// ID returns the name of n within its module.
func (n *Node) ID() string {
	if n.Label == "" {
		return n.Name
	}
	return n.Name + "." + n.Label
}

// A Ref is a reference to (part of) the exports of another node:
// discovery.file.a.targets refers to discovery.file.a with the path targets.
type Ref struct {
	To   *Node
	Path []string // fields selected from the exports; empty for all exports
}

// A Module is the plan of one body of blocks. References resolve to its own nodes, and in a
// template also to nodes of the enclosing modules. Custom components and imports are looked up in
// all enclosing modules.
type Module struct {
	Nodes []*Node // in dependency order

	// Outer lists the nodes of enclosing modules that this one uses. A node that instantiates the
	// module is evaluated after them.
	Outer []*Node

	scope    scope
	parent   *Module // lexically enclosing module; nil for the root and libraries
	byID     map[string]*Node
	declares map[string]*Declare
	imports  map[string]*Node // by label
	vars     []string         // names that expressions may use
	blockIDs map[string]bool  // of labelled blocks; unlike byID, it is complete while declare blocks are planned
	unknown  map[string]bool  // IDs of invalid blocks that have been reported
}

// A scope determines which blocks a module may contain.
type scope uint8

const (
	rootScope     scope = iota // a configuration: all blocks except argument and export
	declareScope               // inside declare: all except global configuration blocks
	templateScope              // inside the template of a foreach block: components, declare and import
	libraryScope               // an imported file: declare and import
)

// A Declare is a declare block, which defines a custom component. Its body is planned once, even if
// it is unused, so that its errors are found.
type Declare struct {
	Name  string
	Block *ast.BlockStmt
	Scope *Module // the module that contains the block
	Body  *Module // the plan of its body

	// Faults holds the errors in a custom component of a library. They are reported only if it is
	// used, because a library may also declare components that need unsupported features.
	Faults diag.Diagnostics

	planning bool
}

// Parse parses the named sources, in order, into one body. It reports the errors of all files.
func Parse(names []string, sources map[string][]byte) (ast.Body, diag.Diagnostics) {
	var body ast.Body
	var ds diag.Diagnostics
	for _, name := range names {
		file, err := ParseFile(name, sources[name])
		ds.Merge(err)
		if file != nil {
			body = append(body, file.Body...)
		}
	}
	return body, ds
}

// ParseFile parses one file. A panic in the parser becomes a diagnostic.
func ParseFile(name string, source []byte) (file *ast.File, ds diag.Diagnostics) {
	defer func() {
		if r := recover(); r != nil {
			file = nil
			ds = diag.Diagnostics{{Severity: diag.SeverityLevelError, Message: name + ": cannot be parsed"}}
		}
	}()

	errorAt := func(offset int, message string) diag.Diagnostics {
		pos := positionIn(name, source, offset)
		return diag.Diagnostics{{Severity: diag.SeverityLevelError, StartPos: pos, EndPos: pos, Message: message}}
	}
	if at := findInvalidByte(source); at >= 0 {
		return nil, errorAt(at, "the file is not UTF-8 text; save it as UTF-8")
	}
	if at := findBareCarriageReturn(source); at >= 0 {
		return nil, errorAt(at, "the lines of the file end in a carriage return (CR) alone; save it with LF or CR LF")
	}
	if f, found := findExceededLimit(source); found {
		if ds := diagnoseYAML(name, source); len(ds) > 0 {
			return nil, ds
		}
		return nil, errorAt(f.from, f.message)
	}

	file, err := parser.ParseFile(name, source)
	if err == nil {
		return file, nil
	}

	// The parser's own errors are used only if there is no more specific diagnosis.
	if ds := diagnoseYAML(name, source); len(ds) > 0 {
		return nil, ds
	}
	if ds := findSyntaxErrors(name, source); len(ds) > 0 {
		return nil, ds
	}
	return nil, toDiagnostics(err, ast.StartPos(nil), ast.EndPos(nil))
}

// positionIn returns the position of the byte at an offset of source.
func positionIn(name string, source []byte, at int) token.Position {
	line := 1 + bytes.Count(source[:at], []byte("\n"))
	column := at - bytes.LastIndexByte(source[:at], '\n')
	return token.Position{Filename: name, Offset: at, Line: line, Column: column}
}

// findBareCarriageReturn returns the offset of the first CR if most lines end in CR alone, or else
// -1. The parser would take the whole file for one line, or for one comment.
func findBareCarriageReturn(source []byte) int {
	source = bytes.TrimRight(source, "\r\n")
	bare := bytes.Count(source, []byte("\r")) - bytes.Count(source, []byte("\r\n"))
	if bare <= bytes.Count(source, []byte("\n")) {
		return -1
	}
	return bytes.IndexByte(source, '\r')
}

// findInvalidByte returns the offset of the first NUL or invalid UTF-8 byte, or -1. The parser's
// errors for binary files and other encodings are not useful.
func findInvalidByte(source []byte) int {
	for at := 0; at < len(source); {
		r, size := utf8.DecodeRune(source[at:])
		isInvalid := r == utf8.RuneError && size == 1
		if r == 0 || isInvalid {
			return at
		}
		at += size
	}
	return -1
}

// Declare returns the declare block called name in m, or nil.
func (m *Module) Declare(name string) *Declare { return m.declares[name] }

// Node returns the node with the given ID in m, or nil.
func (m *Module) Node(id string) *Node { return m.byID[id] }

// DeclareNames returns a "; did you mean" suggestion if m has a declare block with a similar name.
func (m *Module) DeclareNames(name string) string {
	var names []string
	for n := range m.declares {
		names = append(names, n)
	}
	return didYouMean(name, names)
}

// listExportNames returns the names of m's export blocks.
func (m *Module) listExportNames() []string {
	var names []string
	for _, n := range m.byID {
		if n.Role == Export {
			names = append(names, n.Label)
		}
	}
	return names
}

// Split returns the import label and the name of a custom component's name:
// "math", "add" for math.add, and "", "add" for add.
func Split(name string) (label, declare string) {
	if label, declare, ok := strings.Cut(name, "."); ok {
		return label, declare
	}
	return "", name
}
