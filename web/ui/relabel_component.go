package ui

import (
	"context"
	"regexp"
	"strings"

	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/try/rules"
)

// fillFromComponent puts the rules, stages or statements of c into the form, with an input if the
// form has none.
func (u *UI) fillFromComponent(ctx context.Context, p *relabelPage, c pipeline.ComponentState, traits component.Traits) {
	switch {
	case traits.Has(component.HasStages):
		p.Language = languageStages
	case traits.Has(component.HasStatements):
		p.Language = languageOTTL
	default:
		p.Rules = rules.Text(rules.Of(c.Arguments, "rule"))
		return
	}

	list, err := encodeStatements(c.Arguments, func(text []byte) ([]byte, error) {
		return status.HideArguments(u.cfg.MaskSecrets(text))
	})
	if err != nil {
		p.RulesFault = err.Error()
		return
	}
	p.Rules = formatStatements(list, "")

	if p.Input != "" {
		return
	}
	if p.Language == languageStages {
		u.fillRecentLine(ctx, p, c.ID)
		return
	}
	p.Input = chooseOTLPExample(p.Rules)
	p.InputNote = "The input is an example. Edit it, or paste a request."
}

// fillRecentLine puts a line that has entered a loki.process into the form, or says why it cannot.
func (u *UI) fillRecentLine(ctx context.Context, p *relabelPage, id string) {
	if !u.cfg.Pipeline.LiveShown() {
		p.InputNote = "There is no recent line, because live debugging is off. Paste a line, or add " +
			"livedebugging { enabled = true } to the configuration."
		return
	}

	trace := u.recentItems.fetch(ctx, u.cfg, id)
	labels, line, ok := parseTracedLine(status.HidePasswords(string(u.cfg.MaskSecrets([]byte(trace)))))
	if !ok {
		p.InputNote = "No line has entered " + id + " on this node just now. Paste one, or wait: the page tries again."
		return
	}

	p.Input = line
	p.InputNote = "The line has recently entered " + id + " on this node."
	if p.Labels == "" {
		p.Labels = labels
	}
}

// tracedLine matches the first row of a live item of loki.process: the labels and the line.
var tracedLine = regexp.MustCompile(`^(\{(?:[^"}]|"(?:[^"\\]|\\.)*")*\}) (.+)`)

func parseTracedLine(trace string) (labels, line string, ok bool) {
	match := tracedLine.FindStringSubmatch(trace)
	if match == nil {
		return "", "", false
	}
	return match[1], match[2], true
}

// signalName matches the block or attribute that names the signal of OTTL statements.
var signalName = regexp.MustCompile(`(?m)^\s*(trace|span|log|metric)\w* [{=]`)

// chooseOTLPExample returns an input of the first signal that statements apply to.
func chooseOTLPExample(statements string) string {
	match := signalName.FindStringSubmatch(statements)
	switch {
	case match == nil:
		return exampleSpan
	case match[1] == "log":
		return exampleRecord
	case match[1] == "metric":
		return exampleMetric
	}
	return exampleSpan
}

// formatStatements returns statements as configuration, without those that connect components.
func formatStatements(list []statement, indent string) string {
	var out strings.Builder
	for _, s := range list {
		isWiring := s.Name == "forward_to" || s.Name == "output"
		if isWiring && indent == "" {
			continue
		}

		if s.Type == "attr" {
			out.WriteString(indent + s.Name + " = " + s.Value.Source(indent) + "\n")
		} else {
			out.WriteString(indent + s.Name + " {\n" + formatStatements(s.Body, indent+"  ") + indent + "}\n")
		}
	}
	return out.String()
}
