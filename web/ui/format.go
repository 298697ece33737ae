package ui

import (
	"fmt"
	"html/template"
	"math"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/web/manual"
)

func (u *UI) templateFuncs() template.FuncMap {
	return template.FuncMap{
		"href":  u.href,
		"below": func(path string) string { return u.cfg.Prefix + path }, // href of a path that is escaped already
		"asset": u.assets.url,
		"badge": formatBadge,
		"tone":  stateTone,
		"icon":  formatIcon,
		"names": joinNames,
		"ago":   func(t time.Time) template.HTML { return formatAgo(u.cfg.Now(), t) },
		"clock": func(t time.Time) template.HTML { return formatClock(u.cfg.Now(), t) },
		"count": func(n any) string { return humanize.Count(int64(toFloat(n))) },
		"short": func(n any) template.HTML { return withTooltip(humanize.Short(toFloat(n)), formatExact(toFloat(n))) },
		"rate": func(n any) template.HTML {
			return withTooltip(humanize.Rate(toFloat(n)), formatExact(toFloat(n))+" a second")
		},
		"bytes": func(n any) template.HTML {
			return withTooltip(humanize.Bytes(int64(toFloat(n))), formatExact(toFloat(n))+" bytes")
		},
		"span": func(d time.Duration) template.HTML { return withTooltip(humanize.Span(d), d.String()) },
		"lasting": func(t time.Time) template.HTML {
			return timeElement(t, humanize.Span(max(0, u.cfg.Now().Sub(t)).Truncate(time.Second)))
		},
		"percent": func(share float64) string { return fmt.Sprintf("%.1f %%", 100*share) },
		"plural":  plural,
		"pairs":   labelPairs,
		"typed":   formatLabels,
		"heading": func(l pageURL, key, name string) sortHeader { return l.newSortHeader(key, name) },

		"rateNumber":    formatRateNumber,
		"problemPath":   findProblemPath,
		"problemHealth": findProblemHealth,
		"selectJob":     selectJob,
		"highlight":     func(source string) template.HTML { return template.HTML(manual.Highlight(source)) },
	}
}

// formatLabels returns labels in selector syntax.
func formatLabels(list []labelPair) string {
	text := make([]string, len(list))
	for i, l := range list {
		text[i] = l.Name + "=" + strconv.Quote(l.Value)
	}
	return "{" + strings.Join(text, ", ") + "}"
}

// href returns the URL for a path below the prefix. query holds name-value pairs; pairs with an
// empty value are omitted.
func (u *UI) href(path string, query ...string) (string, error) {
	if len(query)%2 != 0 {
		return "", fmt.Errorf("make link to %s: name %q has no value", path, query[len(query)-1])
	}

	values := url.Values{}
	for i := 0; i < len(query); i += 2 {
		if query[i+1] != "" {
			values.Set(query[i], query[i+1])
		}
	}
	return (&url.URL{Path: u.cfg.Prefix + path, RawQuery: values.Encode()}).String(), nil
}

// stateTone returns the tone of a state, which is the CSS class that colours it: good, bad, busy
// (in transition) or dim (unknown or idle).
func stateTone(state string) string {
	switch state {
	case "healthy", "up", "participant", "serving", "delivering", "current":
		return "good"
	case "unhealthy", "down", "exited", "fenced", "displaced", "silent", "dead", "failing", "refused", "died",
		"conflict", "unowned":
		return "bad"
	case "joining", "leaving", "terminating", "behind":
		return "busy"
	}
	return "dim"
}

// formatBadge returns a coloured badge for a state.
func formatBadge(state string) template.HTML {
	return template.HTML(`<span class="badge ` + stateTone(state) + `">` + template.HTMLEscapeString(state) + `</span>`)
}

// withTooltip returns text with title as its tooltip, unless the two are equal.
func withTooltip(text, title string) template.HTML {
	if text == title {
		return template.HTML(template.HTMLEscapeString(text))
	}
	return template.HTML(`<span title="` + template.HTMLEscapeString(title) + `">` +
		template.HTMLEscapeString(text) + `</span>`)
}

// formatAgo formats t relative to now.
func formatAgo(now, t time.Time) template.HTML {
	if t.IsZero() {
		return `<span class="dim">never</span>`
	}
	return timeElement(t, humanize.Ago(now, t))
}

// formatClock formats t as a time of day, with the date unless it is today.
func formatClock(now, t time.Time) template.HTML {
	if t.IsZero() {
		return `<span class="dim">–</span>`
	}
	return timeElement(t, humanize.Clock(now, t))
}

// timeElement returns a <time> element with the given text, and the full timestamp as its tooltip.
func timeElement(t time.Time, text string) template.HTML {
	t = t.UTC()
	return template.HTML(`<time datetime="` + t.Format(time.RFC3339Nano) + `" title="` +
		humanize.Stamp(t) + `">` + text + `</time>`)
}

// formatExact formats f without abbreviation. Integers get thousands separators.
func formatExact(f float64) string {
	if f == math.Trunc(f) && math.Abs(f) < 1e15 {
		return humanize.Count(int64(f))
	}
	return strconv.FormatFloat(f, 'g', 6, 64)
}

// plural returns n followed by the singular or plural of noun.
func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return humanize.Count(int64(n)) + " " + noun + "s"
}

// toFloat converts a numeric template argument. Other types yield NaN.
func toFloat(n any) float64 {
	switch n := n.(type) {
	case int:
		return float64(n)
	case int64:
		return float64(n)
	case uint64:
		return float64(n)
	case float64:
		return n
	}
	return math.NaN()
}
