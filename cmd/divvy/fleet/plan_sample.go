package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/internal/fleet/tap"
	"github.com/divvy-collector/divvy/internal/runtime/supervise"
	"github.com/divvy-collector/divvy/internal/try/plan"
	"github.com/divvy-collector/divvy/internal/try/sandbox"
	"github.com/divvy-collector/divvy/web/ui/rules"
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

	params := url.Values{"component": {source.ID}, "sampleProb": {"1"}}
	if source.IsOTLP {
		params.Set("format", "otlp")
	}

	ctx, cancel := context.WithTimeout(ctx, duration+tap.PollInterval/2) // includes the last poll
	defer cancel()
	err := s.client.doRequest(ctx, apiRequest{"tap", params}, func(resp *http.Response) error {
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

// sourceLine matches a line as a source shows it: its time, its labels and its text.
var sourceLine = regexp.MustCompile(`^\S+ (\{(?:[^"}]|"(?:[^"\\]|\\.)*")*\}) (.*)$`)

func addToSample(sample *sandbox.Sample, item tap.Item, source plan.Source) error {
	switch {
	case item.Outcome == tap.Notice && strings.Contains(item.Text, "too fast"):
		return nil // the sample is only smaller
	case item.Outcome == tap.Notice:
		return errors.New(item.Text)
	case source.IsOTLP && !strings.HasPrefix(item.Text, "{"):
		return errors.New("its version cannot sample OTLP requests; upgrade it")
	case source.IsOTLP:
		sample.Requests = append(sample.Requests, item.Text)
		return nil
	}

	match := sourceLine.FindStringSubmatch(item.Text)
	if match == nil {
		return errors.New("the source does not show whole lines; use divvy try")
	}
	lset, err := rules.Labels(match[1])
	if err != nil {
		return fmt.Errorf("read the labels of a line: %w", err)
	}

	sample.Lines = append(sample.Lines, sandbox.Line{Labels: lset, Text: match[2]})
	return nil
}
