package ui

import (
	"fmt"
	"html/template"
	"math"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/web/ui/human"
)

// templateFuncs are what templates may call.
func (u *UI) templateFuncs() template.FuncMap {
	return template.FuncMap{
		"href":  u.href,
		"below": func(path string) string { return u.cfg.Prefix + path }, // href of a path that is escaped already
		"asset": u.assets.url,
		"badge": formatBadge,
		"ago":   func(t time.Time) template.HTML { return formatAgo(u.cfg.Now(), t) },
		"clock": func(t time.Time) template.HTML { return formatClock(u.cfg.Now(), t) },
		"count": func(n any) string { return human.Count(int64(toFloat(n))) },
		"short": func(n any) template.HTML { return withTooltip(human.Short(toFloat(n)), formatExact(toFloat(n))) },
		"rate": func(n any) template.HTML {
			return withTooltip(human.Rate(toFloat(n)), formatExact(toFloat(n))+" a second")
		},
		"bytes": func(n any) template.HTML {
			return withTooltip(human.Bytes(int64(toFloat(n))), formatExact(toFloat(n))+" bytes")
		},
		"span": func(d time.Duration) template.HTML { return withTooltip(human.Span(d), d.String()) },
		"lasting": func(t time.Time) template.HTML {
			return timeElement(t, human.Span(max(0, u.cfg.Now().Sub(t)).Truncate(time.Second)))
		},
		"percent": func(share float64) string { return fmt.Sprintf("%.1f %%", 100*share) },
		"plural":  plural,
		"pairs":   labelPairs,
		"typed":   formatLabels,
		"heading": func(l pageURL, key, name string) sortHeader { return l.newSortHeader(key, name) },
	}
}

// formatLabels returns labels as people type them.
func formatLabels(list []labelPair) string {
	text := make([]string, len(list))
	for i, l := range list {
		text[i] = l.Name + "=" + strconv.Quote(l.Value)
	}
	return "{" + strings.Join(text, ", ") + "}"
}

// href returns the URL of a page of ours: its path below the prefix, and a query
// of names and values in turn, of which empty values are left out.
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

// stateTone says how states look: good, bad, busy (on its way to another state) or
// dim (nothing is known or nothing is to be done).
func stateTone(state string) string {
	switch state {
	case "healthy", "up", "participant", "serving", "delivering", "current":
		return "good"
	case "unhealthy", "down", "exited", "fenced", "displaced", "silent", "dead", "failing", "refused", "died", "conflict", "unowned":
		return "bad"
	case "joining", "leaving", "terminating", "behind":
		return "busy"
	}
	return "dim"
}

// formatBadge returns a state, coloured.
func formatBadge(state string) template.HTML {
	return template.HTML(`<span class="badge ` + stateTone(state) + `">` + template.HTMLEscapeString(state) + `</span>`)
}

// withTooltip returns text whose full value appears where a pointer rests.
func withTooltip(text, title string) template.HTML {
	if text == title {
		return template.HTML(template.HTMLEscapeString(text))
	}
	return template.HTML(`<span title="` + template.HTMLEscapeString(title) + `">` + template.HTMLEscapeString(text) + `</span>`)
}

// formatAgo returns how long before now t was, or how long after now it will be.
func formatAgo(now, t time.Time) template.HTML {
	if t.IsZero() {
		return `<span class="dim">never</span>`
	}
	return timeElement(t, human.Ago(now, t))
}

// formatClock returns when t was: the time of day, with the date if that is not now's.
func formatClock(now, t time.Time) template.HTML {
	if t.IsZero() {
		return `<span class="dim">–</span>`
	}
	return timeElement(t, human.Clock(now, t))
}

// timeElement returns text that stands for t, which the browser shows in full.
func timeElement(t time.Time, text string) template.HTML {
	t = t.UTC()
	return template.HTML(`<time datetime="` + t.Format(time.RFC3339Nano) + `" title="` +
		human.Stamp(t) + `">` + text + `</time>`)
}

// formatExact returns f in full: whole numbers with commas.
func formatExact(f float64) string {
	if f == math.Trunc(f) && math.Abs(f) < 1e15 {
		return human.Count(int64(f))
	}
	return strconv.FormatFloat(f, 'g', 6, 64)
}

// plural returns n with its noun in the right number.
func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return human.Count(int64(n)) + " " + noun + "s"
}

// toFloat returns what templates pass as a number.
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
