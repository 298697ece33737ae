// Package docs embeds the manual in the binary. Go embeds only the files of a package's own folder,
// so make update generates security.md and upgrade-notes.md from SECURITY.md and CHANGELOG.md.
package docs

import (
	"embed"
	"io/fs"
	"strings"
)

//go:embed *.md reference/*.md images/*.png
var files embed.FS

// Files returns the pages and pictures. README.md is the index.
func Files() fs.FS { return files }

// MovedPages maps the names of former pages to their successors, as "page" or "page#anchor". Alerts,
// messages and bookmarks link to the former names. An entry has no effect while its page is embedded.
func MovedPages() map[string]string {
	return map[string]string{
		"dependencies":   "README",
		"development":    "README",
		"exporters":      "metrics#exporters",
		"live-debugging": "data-flow#watch-the-items",
		"remotecfg":      "blocks#remotecfg",
		"testing":        "test-changes",
		"ui":             "troubleshoot",
	}
}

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
