// Package docs embeds the manual in the binary. It is not below internal, because Go embeds only the
// files of a package's own folder.
package docs

import (
	"embed"
	"io/fs"
	"strings"
)

//go:embed *.md reference/*.md
var files embed.FS

// ReadPage returns the Markdown of a page, such as "runbooks" or "reference/loki.write".
func ReadPage(name string) (string, bool) {
	text, err := files.ReadFile(strings.TrimSuffix(name, ".md") + ".md")
	return string(text), err == nil
}

// ListPages returns the names of the pages in a folder, which is "" or "reference/".
func ListPages(folder string) []string {
	names, _ := fs.Glob(files, folder+"*.md")
	for i, name := range names {
		names[i] = strings.TrimSuffix(name, ".md")
	}
	return names
}
