package compare

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// shownItems is the length of the lists in the text. The JSON has all elements.
const shownItems = 10

// WriteJSON writes the report with its verdict.
func (r Report) WriteJSON(w io.Writer) error {
	return json.NewEncoder(w).Encode(struct {
		Verdict Verdict `json:"verdict"`
		Report
	}{r.Judge(), r})
}

var headlines = map[Verdict]string{
	Equal:        "The compared data is equal",
	Different:    "divvy would send different data",
	Inconclusive: "Not all data could be compared",
}

// WriteText writes the report for a terminal.
func (r Report) WriteText(w io.Writer) error {
	var text strings.Builder
	fmt.Fprintf(&text, "%s, in a trial of %s.\n", headlines[r.Judge()], r.End.Sub(r.Start).Round(time.Second))
	for _, s := range r.Sections {
		fmt.Fprintln(&text, s.describeExtent())
	}

	hasDifferences := slices.ContainsFunc(r.Sections, func(s Section) bool { return s.sumJobs().countUnequal() > 0 })
	if hasDifferences && !r.hasUnknownDifference() {
		text.WriteString("All differences are known, and link to their description.\n")
	}
	hasOtherJobs := slices.ContainsFunc(r.Sections, func(s Section) bool { return len(s.OtherJobs) > 0 })
	if r.Judge() == Equal && (hasOtherJobs || len(r.LeftOut) > 0) {
		text.WriteString("Before you switch, check the jobs and components that are listed as not compared or left out.\n")
	}

	writeNotes(&text, r.Faults)
	for _, s := range r.Sections {
		s.write(&text)
	}

	if len(r.LeftOut) > 0 {
		text.WriteString("\nLeft out:\n")
	}
	for _, o := range r.LeftOut {
		fmt.Fprintf(&text, "  %s: %s\n", escape(o.Component), escape(o.Reason))
		if o.Data != "" {
			fmt.Fprintf(&text, "    not compared: %s\n", escape(o.Data))
		}
	}

	_, err := io.WriteString(w, text.String())
	return err
}

// describeExtent says how much was examined.
func (s Section) describeExtent() string {
	sum := s.sumJobs()
	items := fmt.Sprintf("%d %s of %s", sum.Equal+sum.countUnequal(), s.Unit, humanize.CountOf(len(s.Jobs), "job"))
	if s.IsSampled {
		items = "a sample of " + items
	}

	switch {
	case s.HealthOnly > 0:
		return fmt.Sprintf("Examined %s. For %d of %d targets, that is only their health and number of samples.", items, s.HealthOnly, s.Targets)
	case s.Targets > 0:
		return fmt.Sprintf("Examined %s and %s.", items, humanize.CountOf(s.Targets, "target"))
	}
	return "Examined " + items + "."
}

func (s Section) write(w io.Writer) {
	sum := s.sumJobs()
	fmt.Fprintf(w, "\n%s: %d of %d %s are equal\n", s.Signal, sum.Equal, sum.Equal+sum.countUnequal(), s.Unit)
	if sum.Undecided > 0 {
		fmt.Fprintf(w, "%d more are undecided, because they lie at the start or end of the trial or of their source.\n", sum.Undecided)
	}
	for _, log := range s.UndecidedLogs[:min(len(s.UndecidedLogs), shownItems)] {
		fmt.Fprintf(w, "Only the receiver has a burst of lines from %s. divvy may lose them, unless the log is new.\n", escape(log))
	}
	if s.Error != "" {
		fmt.Fprintf(w, "Error: %s\n", escape(s.Error))
	}

	if len(s.Jobs) > 0 {
		s.writeTable(w)
	}
	for _, j := range s.Jobs {
		j.writeDifferences(w)
	}

	if others := s.OtherJobs; len(others) > 0 {
		shown := others[:min(len(others), shownItems)]
		fmt.Fprintf(w, "\nOther jobs of the receiver, which are not compared: %s\n", escape(strings.Join(shown, ", ")))
		writeRest(w, len(others))
		fmt.Fprintln(w, "If this collector sends one of them today, include it with --selector.")
	}
	writeNotes(w, s.Notes)
}

func (s Section) writeTable(w io.Writer) {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "EQUAL\tMISSING\tADDITIONAL\tCHANGED\tUNDECIDED\t  JOB")
	for _, j := range s.Jobs {
		fmt.Fprintf(table, "%d\t%d\t%d\t%d\t%d\t  %s\n", j.Equal, j.Missing, j.Additional, j.Changed, j.Undecided, j.describe())
	}
	table.Flush()
}

func (j Job) describe() string {
	name := cmp.Or(j.Name, "(no job)")
	if j.Tenant != "" {
		name += ", tenant " + j.Tenant
	}
	return escape(name)
}

func (j Job) writeDifferences(w io.Writer) {
	if len(j.Differences) > 0 {
		fmt.Fprintf(w, "\n%s:\n", j.describe())
	}

	for _, d := range j.Differences[:min(len(j.Differences), shownItems)] {
		fmt.Fprintf(w, "  %d %s\n", d.Count, escape(d.describe()))
		for _, example := range d.Examples {
			fmt.Fprintf(w, "    %s\n", escape(example))
		}
		if d.Link != "" {
			fmt.Fprintf(w, "    This difference is known: %s\n", d.Link)
		}
	}
	writeRest(w, len(j.Differences))
}

func (d Difference) describe() string {
	text := "with different " + string(d.Kind)
	switch d.Kind {
	case Missing:
		text = "missing from divvy"
	case Additional:
		text = "additional in divvy"
	}

	if d.Name != "" {
		text += ": " + d.Name
	}
	if d.Instance != "" {
		text += ": the target " + d.Instance
	}
	return text
}

// writeRest ends a list of which only shownItems were written.
func writeRest(w io.Writer, length int) {
	if length > shownItems {
		fmt.Fprintf(w, "  and %d more; --json lists all\n", length-shownItems)
	}
}

func writeNotes(w io.Writer, notes []string) {
	if len(notes) > 0 {
		fmt.Fprintln(w)
	}
	for _, note := range notes {
		fmt.Fprintln(w, escape(note))
	}
}

var spaceEscaper = strings.NewReplacer("\n", `\n`, "\t", `\t`)

// escape keeps text from targets and servers on its line, and from controlling the terminal.
func escape(text string) string { return live.Visible(spaceEscaper.Replace(text)) }
