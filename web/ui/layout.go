package ui

import (
	"bytes"
	"errors"
	"fmt"
	"hash/fnv"
	"net/http"
	"strconv"
	"strings"

	"github.com/divvy-collector/divvy/telemetry/status"
)

// A layoutModel is the data for layout.html, which wraps every page.
type layoutModel struct {
	Self, Version, Section string
	Entries                []navLink
	Problems               problemList
	Model                  any
}

// bannerProblems limits the problems in the status banner of each page.
const bannerProblems = 20

// A navLink is an entry of the navigation bar. Its section is also the name of its icon.
type navLink struct{ Section, Path, Name string }

// navLinks returns the links of the navigation bar.
func navLinks() []navLink {
	return []navLink{
		{"overview", "/", "Overview"},
		{"components", "/components", "Components"},
		{"graph", "/graph", "Graph"},
		{"clustering", "/clustering", "Clustering"},
		{"targets", "/targets", "Targets"},
		{"dropped", "/dropped", "Dropped"},
		{"logs", "/logs", "Logs"},
		{"delivery", "/delivery", "Delivery"},
		{"volume", "/volume", "Volume"},
		{"why", "/why", "Why"},
		{"relabel", "/relabel", "Try rules"},
	}
}

// contentSecurityPolicy allows only resources from this server, and no inline scripts or styles.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; " +
	"connect-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'"

// A pageError is shown to the user as an error page.
type pageError struct {
	Status int
	Text   string // a sentence
}

// Error returns the sentence.
func (e *pageError) Error() string { return e.Text }

// pageErrorf returns a *pageError with an HTTP status and a sentence.
func pageErrorf(status int, format string, args ...any) error {
	return &pageError{status, fmt.Sprintf(format, args...)}
}

// pageHandler renders the model of v with tmpl, or its error with errorTmpl. A page that the
// browser has cached is not sent again.
func (u *UI) pageHandler(v pageRoute, tmpl, errorTmpl lazyTemplate) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f := layoutModel{
			Self:    u.cfg.Self,
			Version: u.cfg.Version,
			Section: v.section,
			Entries: navLinks(),
		}

		var err error
		f.Model, err = v.model(r)
		if attachment, ok := f.Model.(fileDownload); ok && err == nil {
			attachment.send(w)
			return
		}

		// The model may have polled the nodes, and the banner must not be older than the page.
		f.Problems = newProblemList(u.fetchRecentStatus(r.Context()), bannerProblems)

		code := http.StatusOK
		p := tmpl
		if err != nil {
			pageErr := &pageError{http.StatusInternalServerError, err.Error()}
			errors.As(err, &pageErr)
			code = pageErr.Status
			p = errorTmpl
			f.Model = pageErr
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

// hidePasswords removes any remaining URL passwords from a rendered page. It processes each tag and
// its following text separately, so that a redaction cannot extend into the next tag.
func hidePasswords(page string) []byte {
	parts := strings.Split(page, "<")
	for i, part := range parts {
		parts[i] = status.HidePasswords(part)
	}
	return []byte(strings.Join(parts, "<"))
}

// writePage responds with a page, or with 304 if the browser's copy is current.
func (u *UI) writePage(w http.ResponseWriter, r *http.Request, status int, text []byte) {
	sum := fnv.New64a()
	_, _ = sum.Write(text) // never fails
	etag := `"` + strconv.FormatUint(sum.Sum64(), 36) + `"`

	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", contentSecurityPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cache-Control", "no-cache")
	h.Set("ETag", etag)

	if status == http.StatusOK && r.Header.Get("If-None-Match") == etag {
		status = http.StatusNotModified
		text = nil
	}
	w.WriteHeader(status)
	// A write error means that the browser has disconnected.
	_, _ = w.Write(text)
}

// remoteConfigModel points visitors of Alloy's remotecfg page to the location of remotely
// configured components.
func (u *UI) remoteConfigModel(*http.Request) (any, error) {
	return nil, pageErrorf(http.StatusNotFound,
		"Components from a remotecfg server are on the Components page, under loaded_by.remotecfg.")
}
