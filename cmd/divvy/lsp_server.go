//go:build !demo

package main

import (
	"github.com/divvy-collector/divvy/internal/editor/assist"
	"github.com/divvy-collector/divvy/internal/editor/lsp"
)

func serveEditor(cfg Config, con console) error {
	server := lsp.Config{Language: newEditorLanguage(cfg), Version: currentBuild().Version, Format: format}
	return lsp.Serve(server, con.in, con.out)
}

func newEditorLanguage(cfg Config) *assist.Language {
	return assist.NewLanguage(describeLanguage(".", cfg))
}
