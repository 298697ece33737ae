package ui

import (
	"fmt"
	"html/template"
)

// groupPath is the outline of the round icons.
const groupPath = "M8 1.75a6.25 6.25 0 1 0 0 12.5a6.25 6.25 0 1 0 0-12.5z"

// iconPaths has the strokes of each icon, on a grid of 16 by 16.
var iconPaths = map[string]string{
	// Sections of the navigation bar.
	"overview":   "M2 2h5v6H2zM9.5 2H14v3.5H9.5zM2 10.5h5V14H2zM9.5 8H14v6H9.5z",
	"components": "M8 1.5l5.75 3.25v6.5L8 14.5l-5.75-3.25v-6.5zM2.25 4.75L8 8l5.75-3.25M8 8v6.5",
	"graph":      "M1.5 6h4v4h-4zM10.5 1.5h4v4h-4zM10.5 10.5h4v4h-4zM5.5 8H8M10.5 3.5H8v9h2.5",
	"clustering": "M2 2.5h12V7H2zM2 9h12v4.5H2zM4.5 4.75h.5M4.5 11.25h.5",
	"targets":    groupPath + "M8 5.5a2.5 2.5 0 1 0 0 5a2.5 2.5 0 1 0 0-5z",
	"dropped":    "M1.75 2.5h12.5L9.5 8.25v5.25l-3-1.5V8.25z",
	"logs":       "M3 1.75h6.5L13 5.25v9H3zM5.5 8h5M5.5 11h5",
	"delivery":   "M14.25 1.75l-12.5 5l5 2.5l2.5 5zM6.75 9.25l3.5-3.5",
	"volume":     "M2 14h12M4 11.5V8M8 11.5v-9M12 11.5v-6",
	"why":        "M7 2a5 5 0 1 0 0 10a5 5 0 1 0 0-10zM10.5 10.5L14 14",
	"relabel":    "M5.5 1.75h5M6.5 1.75V6l-4 7.25l.5 1h10l.5-1l-4-7.25V1.75M4.5 10h7",

	// Signals, by unit.
	"samples":  "M1.5 10.5l3.5-5l3.5 6l3-8l3 4",
	"lines":    "M2 3h12M2 6.33h8M2 9.67h11M2 13h6",
	"spans":    "M2 3h12M4 6.33h5M6 9.67h3M9.5 13h4",
	"profiles": "M1.5 14v-4h13v4zM3 10V6h8v4M4.5 6V2h3.5v4",

	// Severities and states.
	"lost":    "M5.4 1.75h5.2l3.65 3.65v5.2l-3.65 3.65H5.4L1.75 10.6V5.4zM5.75 5.75l4.5 4.5M10.25 5.75l-4.5 4.5",
	"delayed": groupPath + "M8 4.5V8l2.5 1.5",
	"warning": "M8 2l6.5 11.75h-13zM8 6.5v3M8 11.6v.1",
	"good":    groupPath + "M5.25 8.25l2 2l3.5-4",
	"bad":     groupPath + "M5.75 5.75l4.5 4.5M10.25 5.75l-4.5 4.5",
	"busy":    groupPath + "M5 8h.1M8 8h.1M11 8h.1",
	"dim":     groupPath + "M5.5 8h5",

	"manual": "M8 4C6.5 2.75 4 2.5 1.75 3v9.5C4 12 6.5 12.25 8 13.5c1.5-1.25 4-1.5 6.25-1V3C12 2.5 9.5 2.75 8 4v9.5",
}

// formatIcon returns an icon in the colour of the text. It is decoration, so a word must accompany
// it.
func formatIcon(name string) (template.HTML, error) {
	path, ok := iconPaths[name]
	if !ok {
		return "", fmt.Errorf("there is no icon %q", name)
	}
	return template.HTML(`<svg class="icon" viewBox="0 0 16 16" aria-hidden="true"><path d="` + path + `"/></svg>`), nil
}
