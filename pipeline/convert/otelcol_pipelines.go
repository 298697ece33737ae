package convert

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/divvy-collector/divvy/pipeline/component"
)

var (
	signals          = []string{"metrics", "logs", "traces"}
	pipelineSections = []string{"receivers", "processors", "exporters"}
)

// A collectorPipeline is an entry of service > pipelines.
type collectorPipeline struct {
	name, settings *yaml.Node
	signal         string
	references     map[string][]*yaml.Node // by section, without those that are left out
	isLeftOut      bool
}

// parsePipelines returns the pipelines of a configuration.
func parsePipelines(root *yaml.Node) (pipelines []*collectorPipeline) {
	for name, settings := range mappingPairs(get(getService(root), "pipelines")) {
		signal, _, _ := strings.Cut(name.Value, "/")
		p := &collectorPipeline{name: name, settings: settings, signal: signal, references: map[string][]*yaml.Node{}}
		for _, section := range pipelineSections {
			p.references[section] = listReferences(get(settings, section))
		}
		pipelines = append(pipelines, p)
	}
	return pipelines
}

// listReferences returns the items of a list of components, which may be null.
func listReferences(n *yaml.Node) []*yaml.Node {
	if n != nil && n.Tag == "!!null" {
		return nil
	}
	return listOf(n)
}

// hasReference reports whether a section of the pipeline lists a component.
func (p *collectorPipeline) hasReference(section, id string) bool {
	return slices.ContainsFunc(p.references[section], func(n *yaml.Node) bool { return n.Value == id })
}

// connectPipeline sets the outputs of the receivers and processors of a pipeline.
func (c *otelcolConverter) connectPipeline(p *collectorPipeline) {
	if !slices.Contains(signals, p.signal) {
		c.addError(p.name, "the name of a pipeline must be metrics, logs or traces, optionally followed by /NAME")
		return
	}
	c.checkSettings(p.settings, "pipeline", pipelineSections...)

	receivers := c.listInstances(p, "receivers")
	processors := c.listInstances(p, "processors")
	next := c.listInstances(p, "exporters")

	for _, processor := range slices.Backward(processors) {
		processor.outputs[p.signal] = next
		next = []*instance{processor}
	}
	for _, receiver := range receivers {
		receiver.outputs[p.signal] = append(receiver.outputs[p.signal], next...)
	}
}

// listInstances returns the components in a section of a pipeline, and reports the invalid ones.
func (c *otelcolConverter) listInstances(p *collectorPipeline, section string) (list []*instance) {
	scope := ""
	if section == "processors" {
		scope = p.name.Value
	} else if len(p.references[section]) == 0 {
		c.addError(p.name, "the pipeline %s has no %s", p.name.Value, section)
	}

	for _, reference := range p.references[section] {
		in := c.findInstance(section, reference, scope)
		switch {
		case in == nil, in.kind == nopKind:
		case slices.Contains(list, in):
			c.addError(reference, "the pipeline %s lists %s twice", p.name.Value, reference.Value)
		case !c.supportsSignal(in.kind, section, p.signal):
			c.addError(reference, "%s does not support %s; move it to another pipeline", reference.Value, p.signal)
		default:
			list = append(list, in)
		}
	}
	return list
}

// supportsSignal reports whether a kind may be in a section of a pipeline for a signal.
func (c *otelcolConverter) supportsSignal(kind, section, signal string) bool {
	if section != "receivers" {
		i := slices.IndexFunc(c.available, func(k component.Kind) bool { return k.Name == kind })
		return i < 0 || c.available[i].Signals == nil || slices.Contains(c.available[i].Signals, signal)
	}

	switch kind[strings.LastIndex(kind, ".")+1:] {
	case "jaeger", "zipkin":
		return signal == "traces"
	case "filelog", "fluentforward", "journald", "k8sobjects", "spanlogs", "syslog", "tcplog":
		return signal == "logs"
	case "count", "host_info", "kubeletstats", "prometheus", "servicegraph", "spanmetrics":
		return signal == "metrics"
	case "hostmetrics", "k8s_cluster":
		return signal != "traces"
	}
	return true
}

// listInputs returns the expressions for the outputs of the last instance of a path, with each
// forward connector replaced by its own outputs.
func (c *otelcolConverter) listInputs(signal string, path ...*instance) (inputs []string) {
	for _, to := range path[len(path)-1].outputs[signal] {
		_, isReceiver := to.outputs[signal]
		switch {
		case to.kind != forwardKind:
			inputs = append(inputs, to.kind+"."+to.label+".input")
		case slices.Contains(path, to) || !isReceiver:
			c.addError(to.id, "the connector %s must be the receiver of a pipeline for %s that does not lead back to it",
				to.id.Value, signal)
		default:
			inputs = append(inputs, c.listInputs(signal, append(path, to)...)...)
		}
	}
	return inputs
}
