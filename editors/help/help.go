// Package help looks up the manual's descriptions of blocks, arguments, exports and functions.
// All texts are Markdown without links, because an editor cannot follow those of the manual.
package help

import (
	"path"
	"regexp"
	"strings"

	"github.com/divvy-collector/divvy/docs"
	"github.com/divvy-collector/divvy/web/manual"
)

// An Index holds the descriptions. It is immutable.
type Index struct {
	pages     map[string]manual.ReferencePage // of the reference, by name
	sections  map[string]section              // of the blocks that are not components, by name
	functions []Function
}

// An Entry describes an argument, a nested block or an export. Its fields are empty if the manual
// lacks them.
type Entry struct {
	Default string // as it is written in a configuration
	Meaning string

	table string // of the introduction, if it lists the allowed values
}

// A Function is a function or a constant of the standard library.
type Function struct {
	Name string
	Text string
}

// Load reads the embedded manual.
func Load() *Index {
	x := &Index{pages: map[string]manual.ReferencePage{}, sections: loadSections()}
	for _, name := range docs.ListPages("reference/") {
		text, _ := docs.ReadPage(name)
		x.pages[path.Base(name)] = manual.ParseReference(text)
	}
	x.pages["import.http"] = x.pages["remote.http"]

	page, _ := manual.Embedded().ReadPage("functions")
	for _, s := range page.Sections {
		if text, ok := strings.CutPrefix(s.Markdown, "### `"+s.Heading+"`"); ok {
			text = strings.ReplaceAll(text, "```alloy expressions", "```alloy")
			x.functions = append(x.functions, Function{Name: s.Heading, Text: removeLinks(text)})
		}
	}
	return x
}

// Functions returns the functions and constants in the order of the manual, without deprecated names.
func (x *Index) Functions() []Function { return x.functions }

// DescribeBlock returns the purpose of a component type or another top-level block, and the topic
// of divvy doc that has the details.
func (x *Index) DescribeBlock(name string) (text, topic string) {
	if s, ok := x.sections[name]; ok {
		return removeLinks(s.firstParagraph), s.topic
	}
	if p, ok := x.pages[name]; ok {
		return removeLinks(p.FirstParagraph()), name
	}
	return "", ""
}

// DescribeExport returns the entry of a component type's export.
func (x *Index) DescribeExport(block, name string) Entry {
	row, _ := x.pages[block].FindRow(manual.ExportsHeading, name)
	return newEntry(row)
}

// DescribeArgument returns the entry of an argument or nested block of a top-level block. The path
// has the names of the nested blocks that enclose it, and its own.
func (x *Index) DescribeArgument(block string, path []string) Entry {
	s := x.sections[block]
	if row, ok := s.rows[path[len(path)-1]]; ok {
		return newEntry(row)
	}

	for _, page := range []string{block, s.shared} {
		if row, ok := x.findRow(page, path); ok {
			e := newEntry(row)
			e.table = findValueTable(x.pages[page].Intro, path[len(path)-1])
			return e
		}
	}
	return Entry{}
}

// findRow searches a page, and the pages with the shared arguments of the enclosing blocks.
func (x *Index) findRow(name string, path []string) (manual.ReferenceRow, bool) {
	page := x.pages[name]
	if row, ok := page.FindRow(manual.ArgumentsHeading, strings.Join(path, " > ")); ok {
		return row, true
	}

	for depth := range path {
		for _, shared := range page.Shared[strings.Join(path[:depth], " > ")] {
			if row, ok := x.findRow(shared, path[depth:]); ok {
				return row, true
			}
		}
	}

	// A page describes a nested stage only at the top level.
	if len(path) > 1 && strings.HasPrefix(path[1], "stage.") {
		return x.findRow(name, path[1:])
	}
	return manual.ReferenceRow{}, false
}

func unescapeCell(text string) string { return strings.ReplaceAll(text, `\|`, "|") }

func newEntry(row manual.ReferenceRow) Entry {
	e := Entry{Meaning: removeLinks(unescapeCell(row.Meaning))}

	if strings.HasPrefix(row.Default, "`") {
		e.Default = strings.Trim(unescapeCell(row.Default), "`")
	}
	return e
}

var link = regexp.MustCompile(`\[([^\[\]]+)\]\((?:https?://[^()\s]+|[\w./-]*\.md(?:#[\w-]+)?|#[\w-]+)\)`)

func removeLinks(markdown string) string {
	if strings.Contains(markdown, "](") { // the expression is slow
		markdown = link.ReplaceAllString(markdown, "$1")
	}
	return strings.TrimSpace(markdown)
}
