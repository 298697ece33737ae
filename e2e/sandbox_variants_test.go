package e2e

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/components"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/configgen"
	"github.com/divvy-collector/divvy/testkit/reference"
)

// A variant is a generated component with one argument of interest, and the components that send
// it data. Each has its own addresses, so that one process can run many.
type variant struct {
	kind, argument, value string

	label  string // of its components, and the name of its file
	host   string // the address of its listeners
	server string // the address at which it expects its server
	text   string
}

func (v variant) id() string     { return v.kind + "." + v.label }
func (v variant) String() string { return fmt.Sprintf("%s %s = %.80s", v.kind, v.argument, v.value) }

// sinks receive the data of all variants, and send it to the fake server.
const sinks = `
prometheus.remote_write "sink" {
	endpoint { url = "http://` + sinkAddress + `:9999/metrics" }
}
loki.write "sink" {
	endpoint { url = "http://` + sinkAddress + `:9999/logs" }
}
pyroscope.write "sink" {
	endpoint { url = "http://` + sinkAddress + `:9999" }
}
otelcol.exporter.otlphttp "sink" {
	client { endpoint = "http://` + sinkAddress + `:9999" }
}
`

// sinkPaths are the paths at which the fake server receives the data of sinks.
var sinkPaths = []string{"/metrics", "/logs", "/push.v1.PusherService/Push", "/v1/traces", "/v1/metrics", "/v1/logs"}

// sources has the components that connect a variant to sendTraffic, by the type that it exports.
var sources = map[string]string{
	"args.Receiver":      writeHTTPSource("prometheus.receive_http", 9009),
	"loki.Receiver":      writeHTTPSource("loki.source.api", 3500),
	"pyroscope.Receiver": writeHTTPSource("pyroscope.receive_http", 4041),
	"otelcol.Consumer":   writeOTLPSource("$ID.input"),
	"otelcol.Handler": writeOTLPSource("otelcol.exporter.otlphttp.$LABEL.input") +
		"otelcol.exporter.otlphttp \"$LABEL\" {\nclient {\nendpoint = \"https://$SERVER\"\nauth = $ID.handler\n}\n}\n",
}

// storageSource is the source for the one handler that does not authenticate.
const storageSource = `otelcol.receiver.filelog "$LABEL" {
	include  = ["/var/log/app.log"]
	start_at = "beginning"
	storage  = $ID.handler
	output { logs = [otelcol.exporter.otlphttp.sink.input] }
}
`

func writeHTTPSource(kind string, port int) string {
	return fmt.Sprintf("%s \"$LABEL\" {\nhttp {\nlisten_address = \"$HOST\"\nlisten_port = %d\n}\nforward_to = [$ID.receiver]\n}\n", kind, port)
}

func writeOTLPSource(input string) string {
	return fmt.Sprintf("otelcol.receiver.otlp \"$LABEL\" {\nhttp { endpoint = \"$HOST:4318\" }\noutput {\ntraces = [%s]\nmetrics = [%[1]s]\nlogs = [%[1]s]\n}\n}\n", input)
}

// A variantFactory makes the variants of one sandbox.
type variantFactory struct {
	kinds      []component.Kind
	hints      configgen.Hints
	fakeServer *fakeServer
	count      int
}

func newVariantFactory(t *testing.T, s *fakeServer, hintFiles ...string) *variantFactory {
	f := &variantFactory{kinds: components.All(), hints: configgen.DefaultHints(), fakeServer: s}
	for _, name := range hintFiles {
		text, err := os.ReadFile("testdata/" + name)
		if err != nil {
			t.Fatal(err)
		}
		f.hints = f.hints.Append(string(text))
	}
	return f
}

// visitArguments calls visit for every attribute that divvy supports and -start-only selects.
func (f *variantFactory) visitArguments(kinds []component.Kind, visit func(component.Kind, configgen.Generator, reference.Argument)) {
	selected := regexp.MustCompile(*startOnly)
	for _, kind := range kinds {
		g := configgen.New(kind, f.hints)
		for _, a := range g.Arguments {
			if !a.Block && f.hints.Value(kind.Name, a.Path()) != "refused" && selected.MatchString(kind.Name+" "+a.Path()) {
				visit(kind, g, a)
			}
		}
	}
}

// newVariant returns a variant in which the argument a has value, or an ordinary one if that is "".
func (f *variantFactory) newVariant(kind component.Kind, g configgen.Generator, a reference.Argument, value string) variant {
	f.count++
	v := variant{
		kind: kind.Name, argument: a.Path(), value: value, label: fmt.Sprint("v", f.count),
		host: fmt.Sprintf("127.1.%d.%d", f.count/250, f.count%250+1), server: fmt.Sprintf("10.1.%d.%d", f.count/250, f.count%250+1),
	}
	g.Label = v.label
	v.text = g.Generate(a, value)
	if kind.Name == "otelcol.storage.file" {
		v.text += storageSource
	} else if kind.Exports != nil {
		for field := range kind.Exports.Fields() {
			v.text += sources[field.Type.String()]
		}
	}
	area, _, _ := strings.Cut(kind.Name, ".")
	sink := map[string]string{"loki": "loki.write", "pyroscope": "pyroscope.write"}[area]
	if sink == "" {
		sink = "prometheus.remote_write"
	}
	escape := func(s string) string { return strings.Trim(strconv.Quote(s), `"`) }
	v.text = strings.NewReplacer("$ID", v.id(), "$LABEL", v.label, "$HOST", v.host, "$SERVER", v.server, "127.0.0.1:1", v.server+":80",
		"$SINK", sink+".sink.receiver", "$CERT", escape(f.fakeServer.certPEM), "$KEY", escape(f.fakeServer.keyPEM)).Replace(v.text)
	return v
}

// validate checks a variant as divvy validate does.
func (f *variantFactory) validate(v variant) error {
	return pipeline.Validate(pipeline.Config{Kinds: f.kinds, Level: component.Experimental}, map[string][]byte{"a.alloy": []byte(v.text + sinks)})
}

// needsTag reports whether an error is about a component that is only in builds with a tag.
func needsTag(message string) bool { return strings.Contains(message, "build divvy with the tag") }

// loadVariants runs the variants in p. It returns the variants that were built, and the errors of
// the others by label.
func loadVariants(p *sandboxProcess, variants []variant, root string) (loaded []variant, rejected map[string]string, err error) {
	files := map[string]string{"root": root}
	for _, v := range variants {
		files[v.label] = v.text
	}
	if rejected, err = p.loadFiles(files); err == nil && rejected["root"] != "" {
		err = fmt.Errorf("load the sinks: %s", rejected["root"])
	}
	for _, v := range variants {
		if rejected[v.label] == "" {
			loaded = append(loaded, v)
		}
	}
	return loaded, rejected, err
}

// exerciseVariants sends data to every variant, scrapes the exporters, and returns their pages.
func exerciseVariants(p *sandboxProcess, variants []variant) (pages string) {
	var mu sync.Mutex
	forEach(variants, 50, func(v variant) {
		if strings.Contains(v.text, `"`+v.host) {
			sendTraffic(v.host)
		}
		if !strings.HasPrefix(v.kind, "prometheus.exporter.") {
			return
		}
		paths, _ := p.listTargetPaths(v.id()) // the caller notices a process that has exited
		for _, path := range paths {
			page, _ := p.scrape(path, 2*time.Second) // an exporter may fail with these arguments
			mu.Lock()
			pages += page
			mu.Unlock()
		}
	})
	return pages
}
