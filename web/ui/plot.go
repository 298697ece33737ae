package ui

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/humanize"
)

// A plot is a time series chart that the browser draws. Screen readers use its summary.
type plot struct {
	ID     string // of the element; unique in the page
	Title  string
	Unit   string // how values are printed: "", bytes, seconds or rate
	Times  []time.Time
	Curves []plotSeries
}

// A plotSeries has one value for each timestamp of its plot.
type plotSeries struct {
	Name   string     `json:"name"`
	Values plotValues `json:"values"`
	Tone   string     `json:"tone"` // see stateTone; "loss" is red, and "" is neutral
	Points bool       `json:"points,omitempty"`
}

// plotValues are the values of a plotSeries. NaN marks a gap.
type plotValues []float64

// MarshalJSON returns the values, null for a gap.
func (v plotValues) MarshalJSON() ([]byte, error) {
	values := make([]*float64, len(v))
	for i := range v {
		if !math.IsNaN(v[i]) {
			values[i] = &v[i]
		}
	}
	return json.Marshal(values)
}

// JSON returns the input for plot.js.
func (p plot) JSON() (string, error) {
	times := make([]float64, len(p.Times))
	for i, t := range p.Times {
		times[i] = float64(t.UnixMilli()) / 1000
	}

	text, err := json.Marshal(struct {
		Title  string       `json:"title"`
		Unit   string       `json:"unit"`
		Times  []float64    `json:"times"`
		Curves []plotSeries `json:"curves"`
	}{p.Title, p.Unit, times, p.Curves})
	return string(text), err
}

// Summary describes the latest value of each series.
func (p plot) Summary() string {
	var text strings.Builder
	text.WriteString(p.Title)
	for _, c := range p.Curves {
		if n := len(c.Values); n > 0 && !math.IsNaN(c.Values[n-1]) {
			fmt.Fprintf(&text, "; %s now %s", c.Name, p.formatValue(c.Values[n-1]))
		}
	}
	return text.String()
}

// formatValue returns a value in the plot's unit.
func (p plot) formatValue(v float64) string {
	switch p.Unit {
	case "bytes":
		return humanize.Bytes(int64(v))
	case "seconds":
		return humanize.Span(time.Duration(v * float64(time.Second)))
	case "rate":
		return humanize.Rate(v)
	}
	return humanize.Short(v)
}
