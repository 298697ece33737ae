package ui

import (
	"html/template"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/divvy-collector/divvy/web/manual"
)

const maxManualResults = 50

// listManualSections parses the manual at the first search, which most nodes never receive.
var listManualSections = sync.OnceValue(manual.Embedded().ListSections)

// A manualPage is a page of the embedded manual, or the results of a search in it.
type manualPage struct {
	Title string
	Parts []manual.Part // the navigation

	Name           string // of the page
	FolderIndex    string // name of the index that lists the page
	Body           template.HTML
	Previous, Next *manual.Entry // in the order of the index; may be nil

	Query   string
	Results []manual.Result // the best ones
	Total   int             // number of all results
}

// manualModel returns a page below /docs/, or the results for the parameter q.
func (u *UI) manualModel(r *http.Request) (any, error) {
	embedded := manual.Embedded()
	model := manualPage{Parts: embedded.ListParts(), Query: strings.TrimSpace(r.URL.Query().Get("q"))}
	if model.Query != "" {
		model.Title = "Search the manual"
		model.Results, model.Total = manual.Search(listManualSections(), model.Query, maxManualResults)
		return model, nil
	}

	name := r.PathValue("page")
	page, ok := embedded.ReadPage(name)
	if !ok {
		return nil, pageErrorf(http.StatusNotFound, "The manual has no page %q.", name)
	}

	body, err := embedded.RenderHTML(page)
	if err != nil {
		return nil, err
	}

	model.Title = page.Sections[0].Title
	model.Name = page.Name
	model.FolderIndex = path.Join(path.Dir(page.Name), manual.IndexPage)
	model.Body = template.HTML(makeTablesAccessible(body))
	model.Previous, model.Next = findAdjacentPages(model.Parts, page.Name)
	return model, nil
}

// makeTablesAccessible lets wide tables scroll, also by keyboard, and removes empty header cells.
func makeTablesAccessible(body string) string {
	return strings.NewReplacer(
		"<table>", `<div class="scroll" tabindex="0"><table>`,
		"</table>", "</table></div>",
		"<th></th>", "<td></td>",
	).Replace(body)
}

// findAdjacentPages returns the entries of the index before and after a page.
func findAdjacentPages(parts []manual.Part, name string) (previous, next *manual.Entry) {
	var entries []manual.Entry
	for _, part := range parts {
		entries = append(entries, part.Entries...)
	}

	i := slices.IndexFunc(entries, func(e manual.Entry) bool { return e.Page == name })
	if i > 0 {
		previous = &entries[i-1]
	}
	if i >= 0 && i+1 < len(entries) {
		next = &entries[i+1]
	}
	return previous, next
}

// addManualRoutes serves the pictures of m, and redirects its former pages.
func addManualRoutes(mux *http.ServeMux, prefix string, m manual.Manual) {
	root := prefix + "/docs/"
	mux.HandleFunc("GET "+root+"images/{file}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		http.ServeFileFS(w, r, m.Files, "images/"+r.PathValue("file"))
	})

	for name := range m.Moved {
		successor, ok := m.FindSuccessor(name)
		if !ok {
			continue
		}

		// Browsers cache a permanent redirect, and another version at this address may have the page.
		redirect := http.RedirectHandler(root+successor.URL(), http.StatusFound)
		mux.Handle("GET "+root+name, redirect)
		mux.Handle("GET "+root+name+".md", redirect)
	}
}
