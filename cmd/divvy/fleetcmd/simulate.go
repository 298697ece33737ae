package fleetcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/autoscale"
	"github.com/divvy-collector/divvy/fleet/simulate"
	"github.com/divvy-collector/divvy/fleet/targets"
)

// maxTableNodes is the greatest number of nodes that are shown one by one.
const maxTableNodes = 16

// A simulateCommand holds the options of divvy fleet simulate. If nodes or targets is empty, they
// are fetched from the running fleet.
type simulateCommand struct {
	*session
	nodes    string        // a number, or names
	targets  string        // a number, or the name of a file
	interval time.Duration // default scrape interval
	series   int           // default samples per scrape; 0: unknown
	events   string        // see simulate.ParseEvents

	scale *autoscale.Result // of the running fleet; nil: not known
}

// newSimulate returns divvy fleet simulate.
func newSimulate(s *session) *cobra.Command {
	sc := &simulateCommand{session: s, interval: time.Minute}
	cmd := &cobra.Command{
		Use:   "simulate",
		Short: "Show what would move if nodes joined, left or died",
		Long: "Simulate events, and show after each how targets and load are divided, which targets move, and\n" +
			"which slots fail. Nodes and targets come from the running fleet, unless they are set with --nodes and\n" +
			"--targets; with both, no node is contacted.\n\n" +
			"Events are join, leave, restart, kill (kill -9) and vanish (a host loses power or network), each at a time\n" +
			"since the start. A join or leave takes effect after five seconds, and a restart is a leave and a join\n" +
			"seven seconds later. For a death, the worst case is shown.\n\n" +
			"A file of targets holds groups in the format of HTTP service discovery, or one URL on each line. A capacity\n" +
			"after a node's name, as in d@2, multiplies its fair share. Loads are shown relative to that share, and\n" +
			"balancing follows it.",
		Example: "  divvy fleet simulate --nodes 3 --targets 1000 --events \"60s:join d,120s:leave a,180s:kill b\"\n" +
			"  divvy fleet simulate --nodes a,b,c --targets targets.json --interval 15s --series 800 --events 0s:kill:a\n" +
			"  divvy fleet simulate --addr divvy-0:12345 --events \"0s:join divvy-3\"",
		Args: requireArgs(0, "no arguments"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := sc.buildConfig(cmd.Context())
			if err != nil {
				return exitFailed(err)
			}

			result, err := simulate.Run(cfg)
			if err != nil {
				return exitFailed(err)
			}
			return exitFailed(sc.showResult(result, sc.countNeededNodes(cfg.Targets)))
		},
	}

	fs := cmd.Flags()
	fs.StringVar(&sc.nodes, "nodes", sc.nodes,
		"`number` of nodes, called a, b, c, …, or their names; empty: those of the running fleet")
	fs.StringVar(&sc.targets, "targets", sc.targets,
		"`number` of targets, or a file of them; empty: those of the running fleet")
	fs.DurationVar(&sc.interval, "interval", sc.interval, "scrape interval of targets that do not specify one")
	fs.IntVar(&sc.series, "series", sc.series,
		"`number` of samples in one scrape of a target; 0: load is counted in scrapes")
	fs.StringVar(&sc.events, "events", sc.events, "`list` of events, such as 60s:join d,120s:leave a")
	completeFiles(cmd, "targets")
	return cmd
}

// buildConfig parses the flags, and fetches missing nodes and targets from the running fleet.
func (sc *simulateCommand) buildConfig(ctx context.Context) (cfg simulate.Config, err error) {
	if sc.interval <= 0 || sc.series < 0 {
		return cfg, fmt.Errorf("--interval %s must be positive and --series %d not negative", sc.interval, sc.series)
	}
	if cfg.Events, err = simulate.ParseEvents(sc.events); err != nil {
		return cfg, fmt.Errorf("read --events: %w", err)
	}

	if sc.nodes == "" {
		err = sc.fetchNodes(ctx, &cfg)
	} else if cfg.Nodes, err = simulate.ParseNodes(sc.nodes); err != nil {
		err = fmt.Errorf("read --nodes: %w", err)
	}
	if err != nil {
		return cfg, err
	}

	if sc.targets == "" {
		cfg.Targets, err = sc.fetchTargets(ctx)
	} else if cfg.Targets, err = sc.readTargets(); err != nil {
		err = fmt.Errorf("read --targets: %w", err)
	}
	return cfg, err
}

// readTargets generates the given number of targets, or reads them from a file.
func (sc *simulateCommand) readTargets() ([]simulate.Target, error) {
	each := simulate.Target{Interval: sc.interval, Samples: float64(sc.series)}
	if n, err := strconv.Atoi(sc.targets); err == nil {
		return simulate.Targets(n, each)
	}

	text, err := charset.ReadStream(sc.targets)
	if err != nil {
		return nil, err
	}
	list, err := simulate.ParseTargets(text, each)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", sc.targets, err)
	}
	return list, nil
}

// fetchNodes adds the participants of the running fleet, their loans and the locality to cfg. It
// fails if a node does not respond, because that node may or may not be a participant.
func (sc *simulateCommand) fetchNodes(ctx context.Context, cfg *simulate.Config) error {
	var f fleet.Status
	if _, err := sc.client.getJSON(ctx, apiRequest{path: "status"}, &f); err != nil {
		return fmt.Errorf("%w; or give --nodes", err)
	}
	if len(f.Silent) > 0 {
		s := f.Silent[0]
		return fmt.Errorf("%s gives no answer (%s): the list of nodes is incomplete; give --nodes", s.Name, s.Reason)
	}

	serving := slices.DeleteFunc(f.Nodes, func(n fleet.Node) bool { return n.State != "participant" })
	if len(serving) == 0 {
		return errors.New("no node of the running fleet takes part; give --nodes")
	}

	compareCapacities := func(a, b fleet.Node) int { return cmp.Compare(a.Load.Capacity, b.Load.Capacity) }
	smallest := slices.MinFunc(serving, compareCapacities).Load.Capacity
	for _, n := range serving {
		node := simulate.Node{Name: n.Name, Zone: n.Zone, Host: n.Host}
		if smallest > 0 { // all have a memory limit
			node.Capacity = float64(n.Load.Capacity) / float64(smallest)
		}
		cfg.Nodes = append(cfg.Nodes, node)
		sc.scale = cmp.Or(sc.scale, n.Scale)
	}

	for _, l := range f.Loans {
		cfg.Loans = append(cfg.Loans, owner.Loan{At: l.Token, Holder: l.Holder, Zone: l.Zone})
	}
	cfg.Locality = f.Locality
	return nil
}

// fetchTargets returns the clustered targets of the running fleet. Other targets never move.
func (sc *simulateCommand) fetchTargets(ctx context.Context) ([]simulate.Target, error) {
	var page targets.Page
	if _, err := sc.client.getJSON(ctx, apiRequest{path: "targets", params: targetParams(fleet.TargetQuery{})}, &page); err != nil {
		return nil, fmt.Errorf("%w; or give --targets", err)
	}

	var targets []simulate.Target
	for _, t := range page.Targets {
		if !t.Clustered || t.Interval <= 0 {
			continue
		}

		if t.ByHostName {
			t.Fetch = owner.HostKey(t.Place.Location().Host)
		}
		targets = append(targets, simulate.Target{
			Name:     t.URL,
			Key:      t.Key,
			Fetch:    t.Fetch,
			Interval: t.Interval,
			Samples:  float64(t.Samples),
			Place:    t.Place,
		})
	}

	if len(targets) == 0 {
		return nil, errors.New("the running fleet has no clustered targets; give --targets")
	}

	fillSamples(targets)
	return targets, nil
}

// fillSamples assigns the mean sample count to targets that have none, because they were not
// scraped yet or are temporarily down.
func fillSamples(targets []simulate.Target) {
	var sum, known float64
	for _, t := range targets {
		if t.Samples > 0 {
			sum += t.Samples
			known++
		}
	}

	for i := range targets {
		if t := &targets[i]; t.Samples == 0 && known > 0 {
			t.Samples = sum / known
		}
	}
}

// countNeededNodes returns the number of nodes like those of the running fleet that the targets
// need, or 0 if it is not known.
func (sc *simulateCommand) countNeededNodes(targets []simulate.Target) int {
	if sc.scale == nil {
		return 0
	}
	if sc.targets == "" {
		return sc.scale.Needed
	}

	series := 0.0
	for _, t := range targets {
		series += t.Samples
	}
	if series == 0 {
		return 0
	}
	return sc.scale.Predict(series)
}

// showResult prints r, and the number of needed nodes unless that is 0.
func (sc *simulateCommand) showResult(r simulate.Result, needed int) error {
	if sc.json {
		return json.NewEncoder(sc.Out).Encode(struct {
			simulate.Result
			Needed int `json:"needed,omitempty"`
		}{r, needed})
	}

	p := sc.newPrinter()
	p.printLine("start: %s, %s", formatCount(len(r.Start.Shares), "node"), formatCount(r.Start.Targets, "target"))
	if needed > 0 {
		p.printLine("  these targets need %s, including a spare one", formatCount(needed, "node"))
	}
	p.showDivision(r.Start)

	for _, s := range r.Steps {
		p.printLine("\n%s: %s", formatOffset(s.At), describeStep(s))
		p.printLine("  %s", describeMoves(s))
		p.showSlots(s)
		p.showDivision(s.After)
	}
	return nil
}

// describeStep describes an event and when it takes effect.
func describeStep(s simulate.Step) string {
	switch s.Do {
	case simulate.Join:
		return fmt.Sprintf("%s joins, and serves from %s", s.Node, formatOffset(s.Settled))
	case simulate.Leave:
		return fmt.Sprintf("%s leaves, and serves until %s", s.Node, formatOffset(s.Settled))
	case simulate.Kill:
		return fmt.Sprintf("%s is killed, and known to be dead by %s", s.Node, formatOffset(s.Settled))
	default:
		return fmt.Sprintf("%s vanishes, and is known to be dead by %s", s.Node, formatOffset(s.Settled))
	}
}

// formatOffset formats a time since the start without trailing zero units.
func formatOffset(d time.Duration) string {
	text := d.String()
	for _, zero := range []string{"m0s", "h0m"} {
		if strings.HasSuffix(text, zero) {
			text = text[:len(text)-2]
		}
	}
	return text
}

// maxMoves is how many pairs of nodes are shown between which targets move.
const maxMoves = 6

// describeMoves summarises the targets that change owner.
func describeMoves(s simulate.Step) string {
	if s.Moved == 0 {
		return "no target moves"
	}

	var parts []string
	for i, m := range s.Moves {
		if i == maxMoves {
			parts = append(parts, fmt.Sprintf("and %s more", formatCount(len(s.Moves)-i, "pair")))
			break
		}
		parts = append(parts, fmt.Sprintf("%s %s→%s", formatNumber(m.Targets), formatOwner(m.From), formatOwner(m.To)))
	}

	share := 100 * float64(s.Moved) / float64(s.After.Targets)
	verb := humanize.Verb(s.Moved, "moves", "move")
	return fmt.Sprintf("%s (%.1f %%) %s: %s", formatCount(s.Moved, "target"), share, verb, strings.Join(parts, ", "))
}

// formatOwner returns name, or a placeholder if it is empty.
func formatOwner(name string) string {
	if name == "" {
		return "nobody"
	}
	return name
}

// showSlots shows the numbers of late, missed and doubled slots.
func (p printer) showSlots(s simulate.Step) {
	if s.Late+s.Missed+s.Doubled == 0 {
		p.printStyled(good, "  no slot is late, missed or doubled")
		return
	}
	p.printStyled(bad, "  slots: at most %s late, %s missed, %s doubled",
		formatNumber(s.Late), formatNumber(s.Missed), formatNumber(s.Doubled))
}

// formatMean formats a mean, with one decimal if it is below 100.
func formatMean(mean float64) string {
	if mean < 100 {
		return fmt.Sprintf("%.1f", mean)
	}
	return formatNumber(int(mean + 0.5))
}

// formatBusiest returns the busiest node after a death, and its relative load.
func formatBusiest(d simulate.Death) string {
	if d.Busiest == "" {
		return ""
	}
	return fmt.Sprintf("%s %.2fx", d.Busiest, d.OfMean)
}

// describeWorstDeath describes the effect of the worst single node failure, before and after
// balancing. It returns "" for fewer than three nodes.
func describeWorstDeath(d simulate.Division) string {
	if len(d.Shares) < 3 {
		return ""
	}

	worst := slices.MaxFunc(d.Shares, func(a, b simulate.Share) int {
		return cmp.Compare(a.Death.OfMean, b.Death.OfMean)
	})
	text := fmt.Sprintf("if %s dies, %s is the busiest with %.2fx its new fair share",
		worst.Name, worst.Death.Busiest, worst.Death.OfMean)

	if d.Balanced.Plans > 0 {
		then := slices.MaxFunc(d.Shares, func(a, b simulate.Share) int {
			return cmp.Compare(a.BalancedDeath.OfMean, b.BalancedDeath.OfMean)
		})
		text += fmt.Sprintf("; balanced, no death leaves more than %.2fx", then.BalancedDeath.OfMean)
	}
	return text
}

// showDivision shows how the work is shared out: in numbers, and node by node if
// there are not too many.
func (p printer) showDivision(d simulate.Division) {
	if d.Unowned > 0 {
		p.printStyled(bad, "  %s without an owner", formatCount(d.Unowned, "target"))
	}
	if len(d.Shares) == 0 {
		return
	}

	p.printLine("  %s to %s targets a node, %s on average; the busiest is %s with %.2fx its fair share",
		formatNumber(d.Min), formatNumber(d.Max), formatMean(d.Mean), d.Busiest, d.OfMean)
	if b := d.Balanced; b.Plans > 0 {
		p.printLine("  balanced: %.2fx after %s, by moving %s",
			b.OfMean, formatCount(b.Plans, "minute"), formatCount(b.Moved, "target"))
	}
	if text := describeWorstDeath(d); text != "" {
		p.printLine("  %s", text)
	}

	if len(d.Shares) <= maxTableNodes {
		p.showShares(d)
	}
}

// showShares shows a table with the work of each node.
func (p printer) showShares(d simulate.Division) {
	t := table{columns: []column{
		{title: "  NODE", minWidth: 8},
		{title: "CAPACITY", right: true},
		{title: "TARGETS", right: true},
		{title: "SHARE", right: true},
		{title: "SCRAPES/S", right: true},
		{title: "SAMPLES/S", right: true},
		{title: "LOAD", right: true},
		{title: "IF IT DIES", right: true},
	}}
	if d.Balanced.Plans > 0 {
		t.columns = append(t.columns, column{title: "BALANCED", right: true}, column{title: "IF IT DIES", right: true})
	}

	for _, s := range d.Shares {
		row := newRow("  "+s.Name, "", formatNumber(s.Targets), "", fmt.Sprintf("%.1f", s.SlotsPerSecond), "",
			fmt.Sprintf("%.2fx", s.OfMean), formatBusiest(s.Death))
		if d.Balanced.Plans > 0 {
			row = append(row, newRow(fmt.Sprintf("%.2fx", s.Balanced), formatBusiest(s.BalancedDeath))...)
		}

		if s.Capacity > 0 {
			row[1].text = fmt.Sprintf("%.3g", s.Capacity)
		}
		if owned := d.Targets - d.Unowned; owned > 0 {
			row[3].text = fmt.Sprintf("%.1f %%", 100*float64(s.Targets)/float64(owned))
		}
		if s.SamplesPerSecond > 0 {
			row[5].text = formatNumber(int(s.SamplesPerSecond + 0.5))
		}
		t.addRow(row...)
	}
	t.write(p)
}
