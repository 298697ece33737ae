package convert

import (
	"cmp"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// Collector converts an OpenTelemetry Collector configuration. As in the Collector, receivers,
// exporters and connectors are shared, each pipeline has its own processors, and unused components
// are not created. The overlays of the source are merged as by the Collector's flag --config.
func Collector(from Source, kinds []component.Kind) (Result, error) {
	c := &otelcolConverter{
		writer:    newWriter(from, kinds),
		available: kinds,
		byKey:     map[string]*instance{},
	}
	c.quote = c.quoteText

	root, err := c.mergeFiles(from)
	if err != nil {
		return Result{}, err
	}
	c.root = root

	pipelines, err := c.selectPipelines(from.omitted)
	if err != nil {
		return Result{}, err
	}

	c.checkProviders(root)
	c.checkSections()
	for _, p := range pipelines {
		c.connectPipeline(p)
	}

	service := getService(root)
	telemetry := get(service, "telemetry")
	c.checkKeys(telemetry, "logs", "metrics")
	c.writeLogging(get(telemetry, "logs"))

	for i := 0; i < len(c.instances); i++ { // a reference to an extension appends it
		c.writeInstance(c.instances[i])
	}
	c.writeExtensions(get(service, "extensions"))
	c.writeOwnMetrics(get(telemetry, "metrics"))
	c.writeFiles()

	result, err := c.finish()
	result.Notes = c.locateNotes(result.Notes)
	return result, err
}

// getService returns the section service, or the root if there is none.
func getService(root *yaml.Node) *yaml.Node { return cmp.Or(get(root, "service"), root) }

// checkSections reports errors in the two outermost levels of the configuration.
func (c *otelcolConverter) checkSections() {
	c.checkSettings(c.root, "configuration", "receivers", "processors", "exporters", "connectors", "extensions", "service")
	c.checkSettings(get(c.root, "service"), "service", "pipelines", "extensions", "telemetry")
	c.checkKind(c.root, yaml.MappingNode, "receivers", "processors", "exporters", "connectors", "extensions")
	c.checkKind(get(c.root, "service"), yaml.MappingNode, "telemetry")

	if len(parsePipelines(c.root)) == 0 {
		c.addError(getService(c.root), "service has no pipelines, so nothing would run")
	}
}

// An otelcolConverter holds the state of one Collector conversion.
type otelcolConverter struct {
	*writer
	root      *yaml.Node
	available []component.Kind
	instances []*instance
	byKey     map[string]*instance
	files     []string // that values refer to
}

// An instance is a component of the result.
type instance struct {
	kind, label  string
	id, settings *yaml.Node
	outputs      map[string][]*instance // by signal
}

// The types of the Collector that do not become one component of the same name.
const (
	forwardKind     = "otelcol.connector.forward"
	scrapeKind      = "otelcol.receiver.prometheus"
	remoteWriteKind = "otelcol.exporter.prometheus"
	nopKind         = "nop"
)

// collectorKinds are the types with another name. Underscores in a type are ignored.
var collectorKinds = map[string]string{
	"receiver.nop":                   nopKind,
	"exporter.logging":               "otelcol.exporter.debug",
	"exporter.otlpgrpc":              "otelcol.exporter.otlp",
	"exporter.prometheusremotewrite": remoteWriteKind,
	"exporter.prometheus":            "otelcol.exporter.prometheus_server",
	"exporter.loki":                  lokiKind,
	"receiver.loki":                  "", // it uses the network, unlike divvy's
	"connector.forward":              forwardKind,
	"connector.grafanacloud":         "otelcol.connector.host_info",
	"extension.basicauth":            "otelcol.auth.basic",
	"extension.bearertokenauth":      "otelcol.auth.bearer",
	"extension.headerssetter":        "otelcol.auth.headers",
	"extension.healthcheckv2":        healthCheckKind,
	"extension.oauth2client":         "otelcol.auth.oauth2",
	"extension.sigv4auth":            "otelcol.auth.sigv4",
	"extension.filestorage":          "otelcol.storage.file",
}

// replacements suggests alternatives to common components that divvy lacks.
var replacements = map[string]string{
	"receivers k8sevents":    "watch the events with the receiver k8sobjects",
	"processors spanmetrics": "use the connector spanmetrics",
	"exporters jaeger":       "send the traces to Jaeger with the exporter otlp",
}

// findKind returns the kind for a type in a section such as "receivers", or "".
func (c *otelcolConverter) findKind(section, typ string) string {
	name := strings.TrimSuffix(section, "s") + "." + strings.ReplaceAll(typ, "_", "")
	if kind, ok := collectorKinds[name]; ok {
		return kind
	}

	for kind := range c.kinds {
		if strings.ReplaceAll(kind, "_", "") == "otelcol."+name {
			return kind
		}
	}
	return ""
}

// resolveSection returns the section that defines a component, given that in which a pipeline lists it.
func (c *otelcolConverter) resolveSection(section, id string) string {
	mayBeConnector := section == "receivers" || section == "exporters"
	if mayBeConnector && get(get(c.root, "connectors"), id) != nil {
		return "connectors"
	}
	return section
}

// findInstance returns the component that a reference names, or nil after reporting an error. The
// scope of a processor is its pipeline.
func (c *otelcolConverter) findInstance(section string, reference *yaml.Node, scope string) *instance {
	section = c.resolveSection(section, reference.Value)
	key := section + " " + reference.Value + " " + scope
	if in := c.byKey[key]; in != nil {
		return in
	}

	typ, name, _ := strings.Cut(reference.Value, "/")
	in := &instance{kind: c.findKind(section, typ), outputs: map[string][]*instance{}}
	var defined []string
	for id, settings := range mappingPairs(get(c.root, section)) {
		defined = append(defined, id.Value)
		if id.Value == reference.Value {
			in.id = id
			in.settings = settings
		}
	}

	switch {
	case in.id == nil:
		suggestion := graph.DidYouMean(reference.Value, defined)
		c.addError(reference, "%q is not defined in %s%s", reference.Value, section, suggestion)
	case in.kind == "":
		remedy := cmp.Or(replacements[section+" "+strings.ReplaceAll(typ, "_", "")],
			"remove it, or keep it in a Collector that exchanges OTLP with divvy")
		c.addError(reference, "divvy has no %s %s; %s", strings.TrimSuffix(section, "s"), typ, remedy)
	default:
		in.label = c.allocateLabel(in.kind, cmp.Or(strings.Trim(scope+"_"+name, "_"), "default"))
		c.byKey[key] = in
		c.instances = append(c.instances, in)
		return in
	}
	return nil
}

func (c *otelcolConverter) writeInstance(in *instance) {
	settings := in.settings
	switch in.kind {
	case forwardKind, nopKind:
		return
	case remoteWriteKind:
		c.writeRemoteWrite(in)
		return
	case lokiKind:
		c.writeLoki(in)
		return
	case scrapeKind:
		c.writeScrapes(in)
		settings = withoutKeys(settings, "config")
	}

	if strings.HasPrefix(in.kind, "otelcol.connector.") && len(in.outputs) == 0 {
		c.addError(in.id, "the connector %s is the receiver of no pipeline", in.id.Value)
	}

	fmt.Fprintf(&c.out, "%s%s %q {\n", c.markOrigin(in.id), in.kind, in.label)
	if in.kind == "otelcol.receiver.prometheus" {
		c.out.WriteString("collector_compatibility = true\n")
	}
	c.writeSettings(settings, c.kinds[in.kind], strings.TrimPrefix(in.kind, "otelcol."))

	if fieldsOf(c.kinds[in.kind])["output"].block {
		c.out.WriteString(c.markOrigin(in.id) + "output {\n")
		for _, signal := range signals {
			if inputs := c.listInputs(signal, in); len(inputs) > 0 {
				fmt.Fprintf(&c.out, "%s = [%s]\n", signal, strings.Join(inputs, ", "))
			}
		}
		c.out.WriteString("}\n")
	}
	c.out.WriteString("}\n\n")
}
