package demo

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/testkit/stall"
)

// A state is the data of one frame of the demo. Counts are totals since the start, unless they are
// per second. The line and the screen are pure functions of it.
type state struct {
	elapsed  time.Duration
	interval time.Duration // between scrapes of one target
	targets  int
	series   int // of all targets
	nodes    []nodeState

	served  int64         // slots in which a target was scraped
	planned slotErrors    // failed slots that no kill explains
	crashed slotErrors    // slots that failed because a node was killed
	maxGap  time.Duration // longest time between two scrapes of one target

	stalls        []stall.Stall
	missedInStall int64 // the part of planned.missed that stalls explain

	scraped   int64         // scrapes that the targets have served
	delivered int64         // scrapes that the receiver has
	late      int64         // delivered scrapes that took longer than lateAfter
	waiting   int64         // scrapes in flight or on a node's disk
	killed    int64         // scrapes that a node had not delivered when it ended
	lost      int64         // all other scrapes
	rate      float64       // samples per second that the receiver accepts
	lag       time.Duration // median delivery delay

	lines lineCount // of logs

	down   bool // the receivers reject all requests
	events []event
}

// slotErrors counts slots that were not served by exactly one node.
type slotErrors struct{ missed, doubled int64 }

// A nodeState is the state of one node.
type nodeState struct {
	name, stage string
	addr        string // host:port

	gone     bool // it has exited with data on its disk
	responds bool // the following fields are valid
	targets  int  // that it serves
	samples  float64
	backlog  int64 // samples that were not delivered yet
	read     int64 // bytes of its log

	linesLate time.Duration // age of the oldest line that was not delivered yet
	rss       uint64        // bytes
	anonymous uint64        // the part of rss that divvy fleet status shows; 0: unknown
	cpu       float64       // cores
}

// formatLine returns the state as one line of name=value pairs, for output that is not a terminal.
func (s state) formatLine() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%4.0fs  nodes=%d targets=%d series=%d", s.elapsed.Seconds(), len(s.nodes), s.targets, s.series)
	fmt.Fprintf(&b, " served=%d missed=%d doubled=%d kill_missed=%d kill_doubled=%d hole=%.1fs",
		s.served, s.planned.missed, s.planned.doubled, s.crashed.missed, s.crashed.doubled, s.maxGap.Seconds())
	fmt.Fprintf(&b, " scraped=%d delivered=%d waiting=%d late=%d killed=%d lost=%d receiver=%s samples_per_second=%.0f",
		s.scraped, s.delivered, s.waiting, s.late, s.killed, s.lost, s.receiverStatus(), s.rate)
	fmt.Fprintf(&b, " lines=%d lines_waiting=%d lines_gone=%d lines_lost=%d lines_doubled=%d",
		s.lines.written, s.lines.waiting, s.lines.gone, s.lines.lost, s.lines.doubled)

	if len(s.stalls) > 0 {
		fmt.Fprintf(&b, " stalled=%.1fs stall_missed=%d", s.sumStalls().Seconds(), s.missedInStall)
	}
	for _, n := range s.nodes {
		fmt.Fprintf(&b, " %s{stage=%s targets=%d samples_per_second=%.0f backlog=%d rss_mb=%.1f cpu=%.2f}",
			n.name, n.stage, n.targets, n.samples, n.backlog, megabytes(n.rss), n.cpu)
	}
	return b.String()
}

// formatSummary returns the last line of the demo.
func (s state) formatSummary() string {
	slots := s.served + s.planned.missed + s.crashed.missed
	text := fmt.Sprintf("%s slots of %d targets in %s: %d missed, %d doubled. %s scrapes: %s delivered, %s late, %s lost.",
		humanize.Count(slots), s.targets, s.elapsed.Round(time.Second), s.planned.missed, s.planned.doubled,
		humanize.Count(s.scraped), humanize.Count(s.delivered), humanize.Count(s.late), humanize.Count(s.lost))
	text += "\n" + s.lines.String() + "."

	if s.killed > 0 || s.crashed != (slotErrors{}) {
		text += fmt.Sprintf("\nBecause of killed nodes: %d slots missed, %d doubled, %s scrapes not delivered.",
			s.crashed.missed, s.crashed.doubled, humanize.Count(s.killed))
	}
	if s.lines.gone > 0 {
		text += fmt.Sprintf("\n%s lines wait for nodes that have ended.", humanize.Count(s.lines.gone))
	}
	if len(s.stalls) > 0 {
		text += fmt.Sprintf("\nThis machine stalled for %.1fs, because it was overloaded or suspended. "+
			"That explains %d missed slots.", s.sumStalls().Seconds(), s.missedInStall)
	}
	return text
}

func (s state) sumStalls() (total time.Duration) {
	for _, one := range s.stalls {
		total += one.Duration
	}
	return total
}

// String returns the numbers of written, lost and duplicated lines.
func (c lineCount) String() string {
	return fmt.Sprintf("%s lines written, %s lost, %s doubled",
		humanize.Count(c.written), humanize.Count(c.lost), humanize.Count(c.doubled))
}

// checkGuarantees returns an error for each delivery or scheduling guarantee that was violated.
func (s state) checkGuarantees() error {
	errs := []error{s.lines.err}
	if s.lost > 0 {
		errs = append(errs, fmt.Errorf("%d scrapes are lost", s.lost))
	}
	if s.lines.lost+s.lines.doubled > 0 {
		errs = append(errs, fmt.Errorf("%d lines of logs are lost and %d doubled", s.lines.lost, s.lines.doubled))
	}
	if missed := s.planned.missed - s.missedInStall; missed > 0 || s.planned.doubled > 0 {
		errs = append(errs, fmt.Errorf("%d slots were missed and %d doubled although no node was killed",
			missed, s.planned.doubled))
	}
	return errors.Join(errs...)
}

func (s state) receiverStatus() string {
	if s.down {
		return "down"
	}
	return "up"
}

// renderScreen returns the state as lines for a terminal with the given number of rows. If they do
// not fit, it omits the blank lines first, then the oldest events.
func (s state) renderScreen(rows int) []string {
	parts := [][]string{
		s.headerLines(),
		s.nodeLines(),
		s.slotLines(),
		s.scrapeLines(),
		{s.logLine()},
		{s.receiverLine()},
	}
	const footer = "  a add a node   s stop the youngest   k kill the oldest   r receiver   q quit"

	used := 2 // the title of the events, and the footer
	for _, p := range parts {
		used += len(p)
	}

	blanks := len(parts) + 1
	const minEvents = 4 // events that matter more than blank lines
	spaced := rows-used-blanks >= minEvents
	if spaced {
		used += blanks
	}
	parts = append(parts, s.eventLines(max(2, rows-used)), []string{footer})

	var lines []string
	for i, p := range parts {
		if i > 0 && spaced {
			lines = append(lines, "")
		}
		lines = append(lines, p...)
	}
	return lines
}

// headerLines returns the title and the UI address of the first node that responds.
func (s state) headerLines() []string {
	lines := []string{fmt.Sprintf("  divvy demo %s   %d targets; each is due every %s at one node: a slot",
		s.elapsed.Round(time.Second), s.targets, s.interval)}
	for _, n := range s.nodes {
		if n.responds {
			return append(lines, "  in a browser: "+pageURL(n.addr)+"   any node shows the whole fleet")
		}
	}
	return append(lines, "  no node serves the UI yet")
}

// pageURL returns the URL of the overview of the node at addr.
func pageURL(addr string) string { return "http://" + addr + "/" }

// nodeLines is a table of the nodes.
func (s state) nodeLines() []string {
	lines := []string{"  node   stage     targets samples/s   backlog   memory  cpu"}
	for _, n := range s.nodes {
		line := fmt.Sprintf("  %-6s %-9s", n.name, n.stage)
		if n.responds {
			memory := humanize.Bytes(int64(cmp.Or(n.anonymous, n.rss)))
			line += fmt.Sprintf("%8d %9s %9s %8s %2.0f %%  ",
				n.targets, humanize.Count(int64(n.samples)), humanize.Count(n.backlog), memory, 100*n.cpu)
		} else {
			line += fmt.Sprintf("%8s %9s %9s %8s %4s  ", "-", "-", "-", "-", "-")
		}
		lines = append(lines, line+n.describeStage())
	}
	return lines
}

// describeStage explains the stage of a node. For a serving node it returns the address.
func (n nodeState) describeStage() string {
	text, ok := map[string]string{
		"starting":  "begins",
		"viewing":   "finds the others",
		"joining":   "serves from its announced join time",
		"leaving":   "serves until its announced leave time",
		"left":      "delivers the rest, and ends",
		"killed":    "a starts it again, with the data on its disk",
		"stopped":   "a starts it again, with the data on its disk",
		"ended":     "ended",
		"fenced":    "was paused for too long; joins again",
		"displaced": "another node has its name",
	}[n.stage]
	if !ok {
		return n.addr
	}
	return text
}

// slotLines shows whether each slot was served by exactly one node.
func (s state) slotLines() []string {
	describe := func(withoutKill, afterKill int64, description string) string {
		text := description
		if withoutKill > 0 {
			text += " WITHOUT A KILL"
		}
		if afterKill > 0 {
			text += fmt.Sprintf("; %s more before a kill was detected", humanize.Count(afterKill))
		}
		return text
	}

	missed := "not scraped"
	if s.missedInStall > 0 {
		missed = fmt.Sprintf("%s of them because this machine stalled", humanize.Count(s.missedInStall))
	}

	return []string{
		fmt.Sprintf("  slots    served  %9s   scraped by one node", humanize.Count(s.served)),
		fmt.Sprintf("           missed  %9s   %s", humanize.Count(s.planned.missed),
			describe(s.planned.missed-s.missedInStall, s.crashed.missed, missed)),
		fmt.Sprintf("           doubled %9s   %s", humanize.Count(s.planned.doubled),
			describe(s.planned.doubled, s.crashed.doubled, "scraped twice")),
		fmt.Sprintf("           hole    %8.1fs   longest time between two scrapes of a target", s.maxGap.Seconds()),
	}
}

// scrapeLines shows the delivery state of the scrapes.
func (s state) scrapeLines() []string {
	lost := "each has arrived, is on its way or on a disk"
	if s.lost > 0 {
		lost = "MISSING"
	}

	return []string{
		fmt.Sprintf("  scrapes  made    %9s   answered by a target, which numbers them", humanize.Count(s.scraped)),
		fmt.Sprintf("           arrived %9s   half of them within %s; now %s samples/s",
			humanize.Count(s.delivered), s.lag, humanize.Count(int64(s.rate))),
		fmt.Sprintf("           waiting %9s   %s", humanize.Count(s.waiting), s.describeWaiting()),
		fmt.Sprintf("           late    %9s   arrived more than %s after they were made", humanize.Count(s.late), lateAfter),
		fmt.Sprintf("           killed  %9s   on a killed node's disk; its last 1/4 s is gone", humanize.Count(s.killed)),
		fmt.Sprintf("           lost    %9s   %s", humanize.Count(s.lost), lost),
	}
}

// logLine shows the delivery state of the log lines.
func (s state) logLine() string {
	text := "  logs     " + s.lines.String()
	if n := s.lines.waiting; n > 0 {
		text += fmt.Sprintf("; %s on their way", humanize.Count(n))
	}
	if n := s.lines.gone; n > 0 {
		text += fmt.Sprintf("; %s wait for nodes that have ended", humanize.Count(n))
	}
	return text
}

// describeWaiting explains the scrapes that wait.
func (s state) describeWaiting() string {
	if s.waiting <= int64(s.targets) {
		return "on their way"
	}
	return drawBar(s.waiting, s.scraped) + " on the nodes' disks"
}

// receiverLine shows the status of the receiver, and the key that changes it.
func (s state) receiverLine() string {
	if s.down {
		return "  receiver down   returns 503; samples and lines wait on disks. r brings it back"
	}
	return "  receiver up     r takes it down, and nothing is lost"
}

// eventLines returns up to limit events, latest first.
func (s state) eventLines(limit int) []string {
	lines := []string{"  recent events"}
	for i := len(s.events) - 1; i >= 0 && len(lines) <= limit; i-- {
		lines = append(lines, s.events[i].String())
	}
	return lines
}

// String returns e as a line.
func (e event) String() string {
	return fmt.Sprintf("  %6s  %-8s %s", e.at.Round(time.Second), e.node, e.text)
}

// drawBar draws part of whole, at most 25 wide.
func drawBar(part, whole int64) string {
	if whole <= 0 || part <= 0 {
		return ""
	}
	return strings.Repeat("▇", int(min(25, 1+25*part/whole)))
}

// megabytes returns bytes in MB of a million bytes.
func megabytes(bytes uint64) float64 { return float64(bytes) / 1e6 }
