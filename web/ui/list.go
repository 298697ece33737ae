package ui

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// A pageURL is the URL of the page shown. Pages with filters, an order or parts
// make the URLs of their variants from it.
type pageURL struct {
	path        string
	query       url.Values
	defaultSort string // the order of a list whose link names none
}

// newPageURL returns the link of what r asks for.
func newPageURL(r *http.Request) pageURL {
	return pageURL{path: r.URL.EscapedPath(), query: r.URL.Query()}
}

// Get returns a value of the query, or "".
func (l pageURL) Get(name string) string { return l.query.Get(name) }

// With returns the URL of this page with names and values in turn set in its
// query; an empty value removes the name. Another variant begins at its first
// part.
func (l pageURL) With(pairs ...string) string {
	query := maps.Clone(l.query)
	query.Del("offset")
	for i := 0; i+1 < len(pairs); i += 2 {
		if pairs[i+1] == "" {
			query.Del(pairs[i])
		} else {
			query.Set(pairs[i], pairs[i+1])
		}
	}
	if len(query) == 0 {
		return l.path
	}
	return l.path + "?" + query.Encode()
}

// Offset returns how many rows are before the part shown.
func (l pageURL) Offset() int {
	n, err := strconv.Atoi(l.Get("offset"))
	if err != nil {
		return 0
	}
	return max(n, 0)
}

// A sortHeader is the head of a column that a table can be sorted by.
type sortHeader struct {
	Name  string
	URL   string // of the table sorted by it, or the other way round if it is
	Order string // ascending, descending or none: how the table is sorted by it
}

// newSortHeader returns the head of the column key. "sort" in the query is a key, with
// "-" in front for descending.
func (l pageURL) newSortHeader(key, name string) sortHeader {
	switch cmp.Or(l.Get("sort"), l.defaultSort) {
	case key:
		return sortHeader{name, l.With("sort", "-"+key), "ascending"}
	case "-" + key:
		return sortHeader{name, l.With("sort", key), "descending"}
	}
	return sortHeader{name, l.With("sort", key), "none"}
}

// A pager says which part of a list is shown, and where the parts beside it are.
type pager struct {
	First, Last, Matched int    // from 1
	Total                int    // without filters
	Previous, Next       string // "": there is none
}

// newPager returns the pager of a list of which matched rows are left by filters
// and limit are shown.
func (l pageURL) newPager(limit, matched, total int) pager {
	offset := min(l.Offset(), max(0, matched-1))
	p := pager{First: min(offset+1, matched), Last: min(offset+limit, matched), Matched: matched, Total: total}
	if offset > 0 {
		p.Previous = l.With("offset", strconv.Itoa(max(0, offset-limit)))
	}
	if p.Last < matched {
		p.Next = l.With("offset", strconv.Itoa(p.Last))
	}
	return p
}

// visibleRows returns the rows that p shows.
func visibleRows[T any](rows []T, p pager) []T { return rows[max(0, p.First-1):p.Last] }

// A selectOption is an entry of a select element.
type selectOption struct {
	Value, Text string
	Selected    bool
}

// selectOptions returns an entry for all and one for each value, sorted.
func (l pageURL) selectOptions(name, all string, values []string) []selectOption {
	list := []selectOption{{"", all, l.Get(name) == ""}}
	for _, v := range slices.Compact(slices.SortedFunc(slices.Values(values), compareNatural)) {
		list = append(list, selectOption{v, v, l.Get(name) == v})
	}
	return list
}

// compareNatural compares as people do: numbers in names by their value.
func compareNatural(a, b string) int {
	for a != "" && b != "" {
		x, y := leadingDigits(a), leadingDigits(b)
		if x != "" && y != "" {
			if c := cmp.Or(cmp.Compare(len(strings.TrimLeft(x, "0")), len(strings.TrimLeft(y, "0"))),
				strings.Compare(strings.TrimLeft(x, "0"), strings.TrimLeft(y, "0"))); c != 0 {
				return c
			}
			a, b = a[len(x):], b[len(y):]
			continue
		}
		if a[0] != b[0] {
			return cmp.Compare(a[0], b[0])
		}
		a, b = a[1:], b[1:]
	}
	return cmp.Compare(len(a), len(b))
}

// leadingDigits returns the decimal digits that s begins with.
func leadingDigits(s string) string {
	return s[:len(s)-len(strings.TrimLeft(s, "0123456789"))]
}
