package convert

import (
	"fmt"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/diag"
	"go.yaml.in/yaml/v3"
)

// A removedReference is a component that has been removed from one pipeline.
type removedReference struct {
	pipeline *collectorPipeline
	section  string
	node     *yaml.Node
	reason   string
}

// A pipelineSelector determines the pipelines that can run, and the components that remain in them.
type pipelineSelector struct {
	*otelcolConverter
	pipelines []*collectorPipeline
	removed   []removedReference
}

// selectPipelines applies the omissions, and returns the pipelines that can run. Each pipeline and
// component that it leaves out gets a note. It fails if it leaves out all pipelines.
func (c *otelcolConverter) selectPipelines(omitted []omission) ([]*collectorPipeline, error) {
	original := parsePipelines(c.root)
	s := &pipelineSelector{otelcolConverter: c, pipelines: parsePipelines(c.root)}

	for _, p := range s.pipelines {
		if p.signal == "profiles" {
			s.leaveOut(p, "divvy does not support OTLP profiles")
		}
	}
	for _, o := range omitted {
		s.omit(o)
	}

	// Each pipeline that is left out can disconnect a connector, and thereby another pipeline.
	for {
		s.leaveOutIncomplete(original)
		if !s.removeDisconnected(original) {
			break
		}
	}
	s.noteRemovedReferences()

	running := slices.DeleteFunc(s.pipelines, func(p *collectorPipeline) bool { return p.isLeftOut })
	if len(running) == 0 && len(original) > 0 {
		const message = "every pipeline is left out, so nothing would run; divvy needs a pipeline for metrics, logs or " +
			"traces with a receiver and an exporter that it supports"
		return nil, diag.Diagnostics{c.lines.newError(original[0].name, message)}
	}
	return running, nil
}

// leaveOut excludes a pipeline from the result.
func (s *pipelineSelector) leaveOut(p *collectorPipeline, reason string) {
	if !p.isLeftOut {
		s.addNote(p.name, "the pipeline %s is left out: %s", p.name.Value, reason)
	}
	p.isLeftOut = true
}

// omit removes the pipeline, the reference or the setting at the position of an error.
func (s *pipelineSelector) omit(o omission) {
	i := slices.IndexFunc(s.lines.files, func(f sourceFile) bool { return f.name == o.pos.Filename })
	if i < 0 { // an included file applies its own omissions
		return
	}

	isErrorNode := (&pruner{omission: o, lines: s.lines}).isErrorNode
	for _, p := range s.pipelines {
		if isErrorNode(p.name) {
			s.leaveOut(p, o.message)
			return
		}
	}

	isErrorReference := func(_ *collectorPipeline, _ string, n *yaml.Node) bool { return isErrorNode(n) }
	if s.removeReferences(o.message, isErrorReference) {
		return
	}

	processor := s.findProcessor(isErrorNode)
	defined := s.findDefinedReferences()
	note := s.applyOmission(s.root, s.lines.files[i], o)
	if processor != "" && canChangeData(processor) {
		note.Text += fmt.Sprintf("; the processor %s may now pass data that it should drop, redact or change", processor)
	}
	s.notes = append(s.notes, note)

	// The omission may have removed a whole pipeline, or the definition of a component.
	for _, p := range s.pipelines {
		if get(get(getService(s.root), "pipelines"), p.name.Value) == nil {
			s.leaveOut(p, "its settings are invalid")
		}
	}
	s.removeReferences("the component is invalid", func(_ *collectorPipeline, section string, n *yaml.Node) bool {
		return defined[n] && !s.isDefined(section, n.Value)
	})
}

// findProcessor returns the ID of the processor whose settings have a matching node, or "".
func (s *pipelineSelector) findProcessor(matches func(*yaml.Node) bool) string {
	for id, settings := range mappingPairs(get(s.root, "processors")) {
		isFound := false
		walkNodes(settings, map[*yaml.Node]bool{}, func(n *yaml.Node) { isFound = isFound || matches(n) })
		if isFound {
			return id.Value
		}
	}
	return ""
}

// canChangeData reports whether a processor may drop, redact or change data.
func canChangeData(processor string) bool {
	typ, _, _ := strings.Cut(processor, "/")
	return typ != "batch" && typ != "memory_limiter"
}

// findDefinedReferences returns the references whose components have a definition.
func (s *pipelineSelector) findDefinedReferences() map[*yaml.Node]bool {
	defined := map[*yaml.Node]bool{}
	for _, p := range s.pipelines {
		for section, references := range p.references {
			for _, n := range references {
				defined[n] = defined[n] || s.isDefined(section, n.Value)
			}
		}
	}
	return defined
}

func (s *pipelineSelector) isDefined(section, id string) bool {
	return get(get(s.root, s.resolveSection(section, id)), id) != nil
}

// removeReferences removes the matching references from all pipelines, and reports whether there were any.
func (s *pipelineSelector) removeReferences(
	reason string, matches func(p *collectorPipeline, section string, n *yaml.Node) bool,
) bool {
	before := len(s.removed)
	for _, p := range s.pipelines {
		for _, section := range pipelineSections {
			var kept []*yaml.Node
			for _, n := range p.references[section] {
				if matches(p, section, n) {
					s.removed = append(s.removed, removedReference{p, section, n, reason})
				} else {
					kept = append(kept, n)
				}
			}
			p.references[section] = kept
		}
	}
	return len(s.removed) > before
}

// leaveOutIncomplete excludes the pipelines that have lost all their receivers or exporters.
func (s *pipelineSelector) leaveOutIncomplete(original []*collectorPipeline) {
	for i, p := range s.pipelines {
		for _, section := range []string{"receivers", "exporters"} {
			if len(p.references[section]) == 0 && len(original[i].references[section]) > 0 {
				s.leaveOut(p, "none of its "+section+" remains")
			}
		}
	}
}

// removeDisconnected removes the connectors that have lost all pipelines on their other side, and
// reports whether there were any.
func (s *pipelineSelector) removeDisconnected(original []*collectorPipeline) bool {
	const reason = "no pipeline remains on the other side of the connector"
	return s.removeReferences(reason, func(p *collectorPipeline, section string, n *yaml.Node) bool {
		if p.isLeftOut || s.resolveSection(section, n.Value) != "connectors" {
			return false
		}

		otherSection := "receivers"
		if section == "receivers" {
			otherSection = "exporters"
		}
		typ, _, _ := strings.Cut(n.Value, "/")
		isOtherSide := func(other *collectorPipeline) bool {
			hasMatchingSignal := typ != "forward" || other.signal == p.signal
			return hasMatchingSignal && !other.isLeftOut && other.hasReference(otherSection, n.Value)
		}

		return slices.ContainsFunc(original, isOtherSide) && !slices.ContainsFunc(s.pipelines, isOtherSide)
	})
}

// noteRemovedReferences gives the reason for each removed reference, and its effect on the pipeline.
func (s *pipelineSelector) noteRemovedReferences() {
	for _, r := range s.removed {
		id := r.node.Value
		pipeline := r.pipeline.name.Value

		switch {
		case r.pipeline.isLeftOut:
			s.addNote(r.node, "%s; left out: %s", r.reason, id)
		case r.pipeline.hasReference(r.section, id):
			s.addNote(r.node, "%s; left out: the repetition", r.reason)
		case r.section == "processors" && canChangeData(id):
			s.addNote(r.node, "%s; the pipeline %s runs without the processor %s, "+
				"and exports the data that this processor should drop, redact or change", r.reason, pipeline, id)
		default:
			s.addNote(r.node, "%s; the pipeline %s runs without %s", r.reason, pipeline, id)
		}
	}
}
