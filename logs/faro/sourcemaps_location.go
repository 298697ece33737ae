package faro

import (
	"cmp"
	"net/url"
	"path"
	"regexp"
	"strings"
	"text/template"
)

// A SourceMapLocation holds the maps of the scripts whose URLs have a prefix.
type SourceMapLocation struct {
	Path   string // a directory or a URL; a template with the field Release
	Prefix string
}

// Validate reports an invalid template.
func (l SourceMapLocation) Validate() error {
	_, err := l.expandPath("release")
	return err
}

func (l SourceMapLocation) expandPath(release string) (string, error) {
	t, err := template.New("path").Parse(l.Path)
	if err != nil {
		return "", err
	}

	var out strings.Builder
	err = t.Execute(&out, struct{ Release string }{release})
	return out.String(), err
}

// getOrigin returns the pattern of a remote location's host. A release in it becomes a wildcard,
// because the sender chooses it.
func (l SourceMapLocation) getOrigin() string {
	root, _ := l.expandPath("*")
	_, authority, _ := splitOrigin(root)
	return authority[strings.LastIndex(authority, "@")+1:] // without the user
}

// locateMap returns the file or URL of a script's map, or "" if l does not have it.
func (l SourceMapLocation) locateMap(script, release string) string {
	rest, ok := strings.CutPrefix(trimQuery(script), l.Prefix)
	rest, err := url.PathUnescape(rest)
	rest = path.Clean("/" + rest)
	if !ok || err != nil || rest == "/" {
		return ""
	}

	release = strings.TrimLeft(strings.NewReplacer("/", "", `\`, "").Replace(release), ".")
	if isHTTP(l.Path) {
		release = url.PathEscape(release)
		rest = (&url.URL{Path: rest}).EscapedPath()
	}

	root, err := l.expandPath(release)
	if err != nil {
		return ""
	}
	return strings.TrimSuffix(cmp.Or(root, "."), "/") + rest + ".map"
}

func trimQuery(address string) string { return address[:strings.IndexAny(address+"?", "?#")] }

func isHTTP(address string) bool {
	return strings.HasPrefix(address, "http://") || strings.HasPrefix(address, "https://")
}

// matchOrigin reports whether a URL fits a pattern such as "https://*.example.org/assets". The host
// must match completely, and the path must begin with that of the pattern.
func matchOrigin(pattern string, u *url.URL) bool {
	scheme, host, prefix := splitOrigin(pattern)
	return matchWildcards(scheme, u.Scheme) && matchWildcards(strings.ToLower(host), strings.ToLower(u.Host)) &&
		matchWildcards("/"+prefix+"*", path.Clean("/"+u.Path))
}

func splitOrigin(pattern string) (scheme, host, prefix string) {
	scheme, rest, hasScheme := strings.Cut(pattern, "://")
	if !hasScheme {
		scheme = "*"
		rest = pattern
	}

	host, prefix, _ = strings.Cut(rest, "/")
	return scheme, host, prefix
}

func matchWildcards(pattern, text string) bool {
	matches, _ := regexp.MatchString("^"+strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*")+"$", text)
	return matches
}
