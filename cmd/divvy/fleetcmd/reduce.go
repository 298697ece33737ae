package fleetcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/deploy/mixin"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/traffic"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/try/queries"
	"github.com/divvy-collector/divvy/try/reduce"
)

// reductionTimeout replaces the default of --timeout. It exceeds a node's wait for the surveys of its peers.
const reductionTimeout = 30 * time.Second

// reduceSeries runs divvy fleet volume --queries. largest requests the proposals for the largest metrics.
func (s *session) reduceSeries(ctx context.Context, largest apiRequest, o volumeOptions) error {
	output := rulesFile(o.outputPath)
	if err := output.validate(); err != nil {
		return err
	}
	set, err := s.readQueries(ctx, o.queryOptions)
	if err != nil {
		return err
	}

	surveyor := surveyor{client: s.client, query: volume.SurveyQuery{Selector: largest.params.Get("l"), Component: o.Component}}
	result, err := surveyor.propose(ctx, set)
	if errors.Is(err, reduce.ErrSelector) && output == "" {
		fmt.Fprintf(s.Err, "The rules cover only the largest metrics, because %s.\n", err)
		return s.proposeRules(ctx, largest, set)
	}
	if err != nil {
		return err
	}

	if err := output.write(result, set); err != nil {
		return err
	}

	if s.json {
		err = s.writeReduction(ctx, largest, result, set)
	} else {
		view := reductionView{printer: s.newPrinter(), Result: result, limit: o.Limit}
		view.show(surveyor.silent, set, output)
	}

	if err == nil && result.ResolvesConflicts() {
		return exitUnhealthy()
	}
	return err
}

// writeReduction prints a result as JSON. Its checks have the rules of the result, and then the other
// proposals for the largest metrics.
func (s *session) writeReduction(ctx context.Context, largest apiRequest, result reduce.Result, set *queries.Set) error {
	out := checkedVolume{
		Files:     set.Files,
		Checks:    []proposedRule{},
		Reduction: &result,
		Proposals: &traffic.Proposals{},
	}
	if _, err := s.client.getJSON(ctx, largest, &out.Volume); err != nil {
		return err
	}

	// A check without labels means that the whole metric is dropped, so none can describe buckets.
	for _, r := range result.Rules {
		if r.Action != reduce.DropBuckets {
			proposal := volume.Proposal{Without: append([]string{}, r.Without...), After: r.After, Rule: result.FormatRule(r)}
			check := proposedRule{Metric: r.Metric, Series: r.Series, Proposal: proposal, Function: r.Function, Result: &r.Result}
			check.Interval = r.Interval
			out.Checks = append(out.Checks, check)
		}
	}

	byFamily, err := listProposedRules(out.Proposals.Families, set)
	if err != nil {
		return err
	}
	for _, r := range slices.Concat(byFamily...) {
		if !slices.ContainsFunc(out.Checks, func(other proposedRule) bool { return other.Rule == r.Rule }) {
			out.Checks = append(out.Checks, r)
		}
	}
	return json.NewEncoder(s.Out).Encode(out)
}

// A surveyor requests what reduce.Propose needs to know about a fleet.
type surveyor struct {
	client *apiClient
	query  volume.SurveyQuery
	silent []fleet.Silent // in any round
}

func (s *surveyor) propose(ctx context.Context, set *queries.Set) (result reduce.Result, err error) {
	f := reduce.Fleet{
		Writer:         s.query.Component,
		CountRemaining: func(removals []volume.Removal) ([]int64, error) { return s.countRemaining(ctx, removals) },
		SurveySelected: func(other selector.Selector) (volume.Survey, error) {
			narrow := surveyor{client: s.client, query: volume.SurveyQuery{Selector: other.String(), Component: s.query.Component}}
			survey, err := narrow.requestSurvey(ctx, nil)
			if err == nil && len(narrow.silent) > len(s.silent) {
				err = fmt.Errorf("node %s has stopped responding; try again", narrow.silent[0].Name)
			}
			return survey, err
		},
	}

	if f.Selector, err = selector.Parse(s.query.Selector); err != nil {
		return result, err
	}
	if f.Survey, err = s.requestSurvey(ctx, nil); err != nil {
		return result, err
	}
	if _, err := s.client.getJSON(ctx, apiRequest{path: "plan-state"}, &f.Running); err != nil {
		return result, err
	}
	return reduce.Propose(f, addOwnAlerts(set))
}

// addOwnAlerts adds the rules of the mixin. Without their inputs, its alerts would never fire again.
func addOwnAlerts(set *queries.Set) *queries.Set {
	for _, name := range []string{"alerts.yaml", "rules.yaml"} {
		content, _ := mixin.Files.ReadFile(name) // it is embedded
		set = set.WithFile("divvy's own "+name, content)
	}
	return set
}

func (s *surveyor) countRemaining(ctx context.Context, removals []volume.Removal) (counts []int64, err error) {
	for batch := range slices.Chunk(removals, volume.MaxRemovals) {
		survey, err := s.requestSurvey(ctx, batch)
		if err != nil {
			return nil, err
		}

		for i := range batch {
			counts = append(counts, survey.CountRemaining(i))
		}
	}
	return counts, nil
}

func (s *surveyor) requestSurvey(ctx context.Context, removals []volume.Removal) (volume.Survey, error) {
	q := s.query
	q.Removals = removals
	body, err := json.Marshal(q)
	if err != nil {
		return volume.Survey{}, err
	}

	var response struct {
		Survey volume.Survey
		Silent []fleet.Silent
	}
	_, err = s.client.getJSON(ctx, apiRequest{path: "volume-survey", body: body}, &response)
	for _, node := range response.Silent {
		if !slices.ContainsFunc(s.silent, func(other fleet.Silent) bool { return other.Name == node.Name }) {
			s.silent = append(s.silent, node)
		}
	}
	return response.Survey, err
}

// A rulesFile is the path of --output. If it is empty, the rules are printed.
type rulesFile string

func (f rulesFile) hasValues() bool {
	return slices.Contains([]string{".yaml", ".yml"}, filepath.Ext(string(f)))
}

// validate also protects the user's own configuration or values from being replaced.
func (f rulesFile) validate() error {
	if f == "" {
		return nil
	}
	if !f.hasValues() && filepath.Ext(string(f)) != ".alloy" {
		return fmt.Errorf("--output %s must end in .alloy for components, or in .yaml for values of the chart", f)
	}

	old, _ := os.ReadFile(string(f)) // write reports an error
	firstLine, _, _ := strings.Cut(string(old), "\n")
	if len(old) > 0 && !strings.Contains(firstLine, reduce.Heading) {
		return fmt.Errorf("--output %s would replace a file that this command did not write; name a new file", f)
	}
	return nil
}

func (f rulesFile) write(r reduce.Result, set *queries.Set) error {
	if f == "" {
		return nil
	}
	if err := f.checkResult(r, set); err != nil {
		return fmt.Errorf("%s is not written: %w", f, err)
	}

	text := r.FormatComponents()
	if f.hasValues() {
		text = r.FormatValues()
	}

	err := atomicfile.Edit(string(f), []byte(text))
	if errors.Is(err, fs.ErrNotExist) {
		return os.WriteFile(string(f), []byte(text), 0o644)
	}
	return err
}

// checkResult rejects a result whose deployment would multiply the series by accident.
func (f rulesFile) checkResult(r reduce.Result, set *queries.Set) error {
	unread := slices.IndexFunc(set.Files, func(file *queries.File) bool { return file.Gap == queries.Missing })
	_, statErr := os.Stat(string(f))

	switch {
	case r.Series == 0:
		return errors.New("the fleet sends no such series by remote write")
	case len(r.Rules) == 0 && unread >= 0:
		file := set.Files[unread]
		return fmt.Errorf("any metric may be in use: %s: %s", sanitiseLine(file.Path), sanitiseLine(file.Problems[0]))
	case len(r.Lost) > 0 && statErr == nil:
		return fmt.Errorf("%s, or name a new file", describeLostRules(r))
	case len(r.Writers) > 1 && !f.hasValues():
		return fmt.Errorf("the components forward to one writer; choose %s with --component", strings.Join(r.Writers, " or "))
	}
	return nil
}

func describeLostRules(r reduce.Result) string {
	return fmt.Sprintf("the new rules lack %s%s, which was edited or has another selector; move it to a component of your own",
		r.Lost[0], formatMore(len(r.Lost)-1))
}
