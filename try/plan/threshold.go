package plan

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// A Threshold is a count, or a percentage such as 5%. It is the value of a flag. The zero value
// allows everything.
type Threshold struct {
	text         string
	value        float64
	isPercentage bool
}

// Set parses a threshold.
func (t *Threshold) Set(text string) error {
	number, isPercentage := strings.CutSuffix(text, "%")
	value, err := strconv.ParseFloat(strings.TrimSpace(number), 64)

	isValid := value == float64(int64(value))
	if isPercentage {
		isValid = value <= 100
	}
	if err != nil || !isValid || value < 0 {
		return errors.New("write a count such as 100, or a percentage from 0% to 100%")
	}

	*t = Threshold{text, value, isPercentage}
	return nil
}

func (t *Threshold) String() string { return t.text }

// Type names the value in the help text.
func (*Threshold) Type() string { return "limit" }

func (t *Threshold) isExceeded(dropped, total int64) bool {
	if t.isPercentage {
		return float64(dropped)*100 > t.value*float64(total)
	}
	return float64(dropped) > t.value
}

// CheckThreshold adds to p.Exceeded if too much of a unit is dropped, or if the amount is not known.
// Log records count as lines, because a pipeline can convert one into the other.
func (p *Plan) CheckThreshold(unit string, t Threshold) {
	dropped, total := p.CountDropped(unit)
	isComputed := p.IsComputed(unit)
	if unit == Lines {
		droppedRecords, totalRecords := p.CountDropped(LogRecords)
		dropped += droppedRecords
		total += totalRecords
		isComputed = isComputed && p.IsComputed(LogRecords)
	}

	// A renamed series ends, and the one that replaces it does not make up for that.
	verb := "dropped"
	if unit == Series && len(p.Renamed) > 0 {
		dropped += SumSeries(p.Renamed)
		verb = "dropped or renamed"
	}

	switch {
	case t.text == "":
	case t.isExceeded(dropped, total):
		p.Exceeded = append(p.Exceeded, fmt.Sprintf("%d of %d %s would be %s, which exceeds --max-%s-dropped %s.",
			dropped, total, unit, verb, unit, t.text))
	case !isComputed:
		p.Exceeded = append(p.Exceeded, fmt.Sprintf(
			"--max-%s-dropped cannot be checked, because the effect on %s is not computed.", unit, unit))
	}
}

// CountDropped returns how much of a unit is dropped, and how much is sent now.
func (p *Plan) CountDropped(unit string) (dropped, total int64) {
	if unit == Series {
		return SumSeries(p.Dropped), p.Series
	}

	for _, e := range p.Items {
		if e.Unit == unit {
			dropped += e.Lost
			total += e.Before
		}
	}
	return dropped, total
}

// SumSeries returns the series of all causes.
func SumSeries(causes []SeriesDrop) (sum int64) {
	for _, d := range causes {
		sum += d.Series
	}
	return sum
}
