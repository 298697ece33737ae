package ui

import (
	"bytes"
	"errors"
	"fmt"
	"hash/fnv"
	"net/http"
	"strconv"
	"strings"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A layoutModel is what the layout puts around a page.
type layoutModel struct {
	Self, Version, Section string
	Entries                []navLink
	Problems               problemList
	Model                  any
}

// A problemList is what is wrong, the worst first.
type problemList struct {
	Count int
	First []report.Problem // of a long list only the beginning
}

// newProblemList returns a list of which at most so many are shown.
func newProblemList(all []report.Problem, limit int) problemList {
	return problemList{len(all), all[:min(len(all), limit)]}
}

// More is how many are not shown.
func (l problemList) More() int { return l.Count - len(l.First) }

// How many problems are shown at the top of each page, and on that about the cluster.
const (
	bannerProblems  = 20
	clusterProblems = 200
)

// A navLink is a link of the navigation.
type navLink struct{ Section, Path, Name string }

// navLinks lists the navigation.
func navLinks() []navLink {
	return []navLink{
		{"components", "/", "Components"},
		{"graph", "/graph", "Graph"},
		{"clustering", "/clustering", "Clustering"},
		{"targets", "/targets", "Targets"},
		{"logs", "/logs", "Logs"},
		{"remote-write", "/remote-write", "Remote write"},
		{"volume", "/volume", "Volume"},
		{"relabel", "/relabel", "Try rules"},
	}
}

// contentSecurityPolicy is what browsers may load for our pages: what this server serves, and
// nothing that stands in the page itself.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; " +
	"connect-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'"

// A pageError is an error that people are shown as a page.
type pageError struct {
	Status int
	Text   string // a sentence
}

// Error returns the sentence.
func (r *pageError) Error() string { return r.Text }

// pageErrorf returns a *refusal with an HTTP status and a sentence.
func pageErrorf(status int, format string, args ...any) error {
	return &pageError{status, fmt.Sprintf(format, args...)}
}

// pageHandler answers with v, rendered by usual, or by sorry if there is no answer. What the
// browser has already is not sent again.
func (u *UI) pageHandler(v pageRoute, tmpl, errorTmpl lazyTemplate) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f := layoutModel{
			Self: u.cfg.Self, Version: u.cfg.Version, Section: v.section,
			Entries: navLinks(), Problems: newProblemList(u.listProblems(r.Context()), bannerProblems),
		}
		code, p := http.StatusOK, tmpl
		var err error
		f.Model, err = v.model(r)
		if attachment, ok := f.Model.(fileDownload); ok && err == nil {
			attachment.send(w)
			return
		}
		if err != nil {
			pageErr := &pageError{http.StatusInternalServerError, err.Error()}
			errors.As(err, &pageErr)
			code, p, f.Model = pageErr.Status, errorTmpl, pageErr
		}
		var out bytes.Buffer
		if err := p().Execute(&out, f); err != nil {
			u.cfg.Log.Error("page not rendered", "page", v.file, "err", err)
			http.Error(w, "render page: "+err.Error(), http.StatusInternalServerError)
			return
		}
		u.writePage(w, r, code, hidePasswords(out.String()))
	})
}

// hidePasswords returns a page without passwords that have come this far. It
// looks at each tag, and the text behind it, by itself: what is taken out
// reaches no further.
func hidePasswords(page string) []byte {
	parts := strings.Split(page, "<")
	for i, part := range parts {
		parts[i] = status.HidePasswords(part)
	}
	return []byte(strings.Join(parts, "<"))
}

// writePage answers with a page, or with 304 if the browser has just that.
func (u *UI) writePage(w http.ResponseWriter, r *http.Request, status int, text []byte) {
	sum := fnv.New64a()
	_, _ = sum.Write(text) // a hash takes everything
	etag := `"` + strconv.FormatUint(sum.Sum64(), 36) + `"`
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", contentSecurityPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cache-Control", "no-cache")
	h.Set("ETag", etag)
	if status == http.StatusOK && r.Header.Get("If-None-Match") == etag {
		status, text = http.StatusNotModified, nil
	}
	w.WriteHeader(status)
	// A browser that has left does not hear of it.
	_, _ = w.Write(text)
}

// remoteConfigModel says where the components of a remote configuration are, to those who know
// this page from Alloy.
func (u *UI) remoteConfigModel(*http.Request) (any, error) {
	return nil, pageErrorf(http.StatusNotFound, "Components from a remotecfg server are among the others, in loaded_by.remotecfg.")
}
