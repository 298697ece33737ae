package fleetcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/fleet/tap"
	"github.com/divvy-collector/divvy/try/plan"
	"github.com/divvy-collector/divvy/try/rules"
	"github.com/divvy-collector/divvy/try/sandbox"
)

// Limits of the sample of one source.
const (
	maxSampleItems = 20_000
	maxSampleBytes = 32 << 20
)

// sampleSources taps all sources at once.
func (s *session) sampleSources(ctx context.Context, sources []plan.Source, duration time.Duration) []plan.Sample {
	samples := make([]plan.Sample, len(sources))
	var group supervise.Parallel
	for i, source := range sources {
		group.Go(func() { samples[i] = s.sampleSource(ctx, source, duration) })
	}
	group.Wait()
	return samples
}

func (s *session) sampleSource(ctx context.Context, source plan.Source, duration time.Duration) (sample plan.Sample) {
	if duration <= 0 {
		return plan.Sample{Err: errors.New("sampling is off; set --sample-time")}
	}

	params := url.Values{"component": {source.ID}, "sampleProb": {"1"}, "format": {"entries"}}
	if source.IsOTLP {
		params.Set("format", "otlp")
	}

	ctx, cancel := context.WithTimeout(ctx, duration+tap.PollInterval/2) // includes the last poll
	defer cancel()
	err := s.client.doRequest(ctx, apiRequest{path: "tap", params: params}, func(resp *http.Response) error {
		sample = readSample(resp.Body, source)
		return nil
	})

	if refusal, ok := errors.AsType[*statusError](err); ok {
		sample.Err = errors.New(strings.TrimSuffix(refusal.text, "."))
	} else if err != nil && ctx.Err() == nil {
		sample.Err = err
	}
	return sample
}

// readSample reads the stream of a tap until it ends or the sample is full.
func readSample(stream io.Reader, source plan.Source) (sample plan.Sample) {
	decoder := json.NewDecoder(io.LimitReader(stream, maxSampleBytes))
	for range maxSampleItems {
		var item tap.Item
		if decoder.Decode(&item) != nil {
			break
		}
		if err := addToSample(&sample.Sample, item, source); err != nil {
			sample.Err = fmt.Errorf("node %s: %w", item.Node, err)
		}
	}
	return sample
}

const labelsPattern = `(\{(?:[^"}]|"(?:[^"\\]|\\.)*")*\})`

// wholeEntry matches the node's time, and the time, labels, structured metadata and quoted text of a line.
var wholeEntry = regexp.MustCompile(`^(\d+) (-?\d+) ` + labelsPattern + ` ` + labelsPattern + ` (".*")$`)

// maskMarker replaces each secret in the items of a tap.
const maskMarker = "(redacted)"

func addToSample(sample *sandbox.Sample, item tap.Item, source plan.Source) error {
	switch {
	case item.Skipped > 0:
		return nil // the sample is only smaller
	case item.Outcome == tap.Notice:
		return errors.New(item.Text)
	case strings.Contains(item.Text, maskMarker):
		return errors.New("it masks secrets in some items, so a rule may treat the real ones differently; use divvy try")
	case source.IsOTLP:
		sample.Requests = append(sample.Requests, sandbox.Request{Tapped: time.Now().UnixNano(), JSON: item.Text})
		return nil
	}

	line, err := parseWholeEntry(item.Text)
	if err != nil {
		return err
	}

	sample.Lines = append(sample.Lines, line)
	return nil
}

func parseWholeEntry(text string) (sandbox.Line, error) {
	match := wholeEntry.FindStringSubmatch(text)
	if match == nil {
		return sandbox.Line{}, errors.New("read a sampled line: unknown format")
	}

	tapped, tappedErr := strconv.ParseInt(match[1], 10, 64)
	at, timeErr := strconv.ParseInt(match[2], 10, 64)
	lset, labelsErr := parseLabelSet(match[3])
	meta, metaErr := parseLabelSet(match[4])
	line, lineErr := strconv.Unquote(match[5])
	if err := cmp.Or(tappedErr, timeErr, labelsErr, metaErr, lineErr); err != nil {
		return sandbox.Line{}, fmt.Errorf("read a sampled line: %w", err)
	}
	return sandbox.Line{Tapped: tapped, Time: at, Labels: lset, Meta: meta, Text: line}, nil
}

func parseLabelSet(text string) (labels.Labels, error) {
	if text == "{}" {
		return labels.EmptyLabels(), nil
	}
	return rules.Labels(text)
}
