package sandbox

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/try/rules"
)

// splitLines returns the lines of a text without their line breaks.
func splitLines(text string) (lines []string) {
	for line := range strings.Lines(text) {
		lines = append(lines, strings.TrimSuffix(strings.TrimSuffix(line, "\n"), "\r"))
	}
	return lines
}

// addLabels returns lset with the labels of common that it lacks.
func addLabels(lset, common telemetry.Labels) telemetry.Labels {
	b := labels.NewBuilder(common)
	lset.Range(func(l labels.Label) { b.Set(l.Name, l.Value) })
	return b.Labels()
}

// addTargetLabels renames conflicting labels of a series, as a scrape without honor_labels does.
func addTargetLabels(lset, target telemetry.Labels) telemetry.Labels {
	lset = telemetry.RenameTenantLabel(lset)
	b := labels.NewBuilder(lset)
	target.Range(func(l labels.Label) {
		free := l.Name
		for b.Get(free) != "" {
			free = model.ExportedLabelPrefix + free
		}
		b.Set(free, lset.Get(l.Name)).Set(l.Name, l.Value)
	})
	return b.Labels()
}

// parseLabelSets reads one set of labels from each line, or a list of targets.
func parseLabelSets(in Input) (list []telemetry.Labels, err error) {
	if isList(in.Text) {
		list, err = parseList([]byte(in.Text))
		if err != nil {
			return nil, err
		}
		in.Text = ""
	}

	for i, line := range splitLines(in.Text) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		lset, err := rules.Labels(line)
		if err != nil {
			return nil, fmt.Errorf(`read line %d of the input: %w; write labels such as {__address__="a:80", job="api"}`,
				i+1, err)
		}
		list = append(list, lset)
	}

	for i := range list {
		list[i] = addLabels(list[i], in.Labels)
	}
	return list, nil
}

// A sample is one line of a metrics page.
type sample struct {
	labels   telemetry.Labels
	metadata telemetry.Metadata
	value    float64
}

func parsePage(in Input) (list []sample, err error) {
	page := strings.TrimSpace(strings.ReplaceAll(in.Text, "\r\n", "\n")) + "\n"
	contentType := "text/plain"
	if strings.HasSuffix(page, "# EOF\n") {
		contentType = "application/openmetrics-text"
	}

	p, _ := textparse.New([]byte(page), contentType, labels.NewSymbolTable(), textparse.ParserOptions{})
	var family telemetry.Metadata
	for {
		switch entry, err := p.Next(); {
		case errors.Is(err, io.EOF):
			return list, nil
		case err != nil:
			return nil, fmt.Errorf(`read sample %d of the input: %w; write lines such as up{job="api"} 1`, len(list)+1, err)
		case entry == textparse.EntryType:
			name, metricType := p.Type()
			family = telemetry.Metadata{Family: string(name), Type: metricType}
		case entry == textparse.EntrySeries:
			var s sample
			p.Labels(&s.labels)
			_, _, s.value = p.Series()
			if strings.HasPrefix(s.labels.Get("__name__"), family.Family) {
				s.metadata = family
			}
			s.labels = addTargetLabels(s.labels, in.Labels)
			list = append(list, s)
		}
	}
}

func appendSamples(sink telemetry.Sink, list []sample, at time.Time) error {
	b := telemetry.Batch{Epoch: sink.Epoch()}
	for _, s := range list {
		var metadata *telemetry.Metadata
		if s.metadata.Family != "" {
			metadata = &s.metadata
		}
		if h := sink.Resolve(s.labels, metadata); h != telemetry.Dropped {
			b.Samples = append(b.Samples, telemetry.Sample{Handle: h, T: at.UnixMilli(), V: s.value})
		}
	}
	return sink.Append(&b)
}
