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

// A pageURL is the URL of the current page. Pages derive the links for filtering, sorting and
// pagination from it.
type pageURL struct {
	path        string
	query       url.Values
	defaultSort string // used if the query has no sort parameter
}

func newPageURL(r *http.Request) pageURL {
	return pageURL{path: r.URL.EscapedPath(), query: r.URL.Query()}
}

// Get returns a value of the query, or "".
func (l pageURL) Get(name string) string { return l.query.Get(name) }

// With returns the URL of this page with the given name-value pairs set in its query; an empty
// value removes the name. The offset is reset.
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

// Offset returns the number of rows to skip.
func (l pageURL) Offset() int {
	n, err := strconv.Atoi(l.Get("offset"))
	if err != nil {
		return 0
	}
	return max(n, 0)
}

// A sortHeader is the header of a sortable column.
type sortHeader struct {
	Name  string
	URL   string // sorts by this column, or reverses the current order
	Order string // current order: ascending, descending or none
}

// newSortHeader returns the header of the column key. The sort parameter is a key, with the prefix
// "-" for descending order.
func (l pageURL) newSortHeader(key, name string) sortHeader {
	switch cmp.Or(l.Get("sort"), l.defaultSort) {
	case key:
		return sortHeader{name, l.With("sort", "-"+key), "ascending"}
	case "-" + key:
		return sortHeader{name, l.With("sort", key), "descending"}
	}
	return sortHeader{name, l.With("sort", key), "none"}
}

// A pager holds the range of rows shown, and links to the adjacent pages.
type pager struct {
	First, Last, Matched int    // from 1
	Total                int    // without filters
	Previous, Next       string // "": there is none
}

// newPager returns a pager with limit rows per page. matched is the number of rows after filtering.
func (l pageURL) newPager(limit, matched, total int) pager {
	offset := clampOffset(l.Offset(), limit, matched)
	p := pager{First: min(offset+1, matched), Last: min(offset+limit, matched), Matched: matched, Total: total}
	if offset > 0 {
		p.Previous = l.With("offset", strconv.Itoa(max(0, offset-limit)))
	}
	if p.Last < matched {
		p.Next = l.With("offset", strconv.Itoa(p.Last))
	}
	return p
}

// clampOffset returns offset, or that of the last page if the list has become too short for it.
func clampOffset(offset, limit, matched int) int {
	if offset < matched {
		return offset
	}
	return max(0, matched-1) / limit * limit
}

// visibleRows returns the rows that p shows.
func visibleRows[T any](rows []T, p pager) []T { return rows[max(0, p.First-1):p.Last] }

// A selectOption is an entry of a select element.
type selectOption struct {
	Value, Text string
	Selected    bool
}

// selectOptions returns an option that disables the filter, followed by the sorted, distinct
// values.
func (l pageURL) selectOptions(name, all string, values []string) []selectOption {
	list := []selectOption{{"", all, l.Get(name) == ""}}
	for _, v := range slices.Compact(slices.SortedFunc(slices.Values(values), compareNatural)) {
		list = append(list, selectOption{v, v, l.Get(name) == v})
	}
	return list
}

// sortOptions returns the options for the parameter sort: the default order with the text first, and
// pairs of a value and a text. The current order is always one of them.
func (l pageURL) sortOptions(first string, pairs ...string) []selectOption {
	current := l.Get("sort")
	list := []selectOption{{"", first, current == ""}}
	for pair := range slices.Chunk(pairs, 2) {
		list = append(list, selectOption{pair[0], pair[1], pair[0] == current})
	}

	if !slices.ContainsFunc(list, func(o selectOption) bool { return o.Selected }) {
		list = append(list, selectOption{current, current, true})
	}
	return list
}

// compareNatural compares strings in natural order: embedded numbers are compared by value.
func compareNatural(a, b string) int {
	for a != "" && b != "" {
		x, y := leadingDigits(a), leadingDigits(b)
		if x != "" && y != "" {
			m, n := strings.TrimLeft(x, "0"), strings.TrimLeft(y, "0")
			if c := cmp.Or(cmp.Compare(len(m), len(n)), strings.Compare(m, n)); c != 0 {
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
