package node

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/components"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

// chain lists the components of each generated configuration, from sources to receivers, with their
// references. All have the label x.
var chain = []struct{ kind, refs string }{
	{"local.file", ``},
	{"remote.http", ``},
	{"discovery.http", ``},
	{"discovery.relabel", `targets = array.concat(discovery.http.x.targets, [{"__address__" = "10.0.0.1:80", "file" = local.file.x.content}])`},
	{"prometheus.scrape", "targets = discovery.relabel.x.output\nforward_to = [prometheus.relabel.x.receiver]"},
	{"prometheus.relabel", `forward_to = [prometheus.remote_write.x.receiver]`},
	{"prometheus.remote_write", ``},
	{"pyroscope.scrape", "targets = discovery.relabel.x.output\nforward_to = [pyroscope.relabel.x.receiver]"},
	{"pyroscope.relabel", `forward_to = [pyroscope.write.x.receiver]`},
	{"pyroscope.write", ``},
}

// validValues lists values for the arguments that accept only certain ones, by name. The minimal
// configuration uses the first.
var validValues = map[string][]string{
	"url":                           {`"http://SERVER/"`},
	"token_url":                     {`"http://SERVER/token"`},
	"proxy_url":                     {`"http://SERVER"`, `""`},
	"filename":                      {`"text"`},
	"detector":                      {`"poll"`},
	"proxy_from_environment":        {`false`},
	"is_secret":                     {`false`},
	"scheme":                        {`"http"`, `"https"`},
	"method":                        {`"GET"`, `"POST"`},
	"min_version":                   {`"TLS12"`, `""`},
	"type":                          {`"Bearer"`, `""`, `"a b"`},
	"action":                        {`"replace"`, `"keep"`, `"drop"`, `"hashmod"`, `"labelmap"`, `"labeldrop"`, `"lowercase"`, `"keepequal"`},
	"target_label":                  {`"a"`, `"job"`, `"Z\xfcrich"`, `"${1}"`, `"__param_a"`, `"__scheme__"`, `"__scrape_interval__"`, `"__metrics_path__"`},
	"scrape_protocols":              {`["PrometheusText0.0.4"]`, `["PrometheusProto"]`, `["OpenMetricsText1.0.0"]`},
	"scrape_fallback_protocol":      {`"PrometheusText0.0.4"`, `"PrometheusProto"`, `""`},
	"metric_name_validation_scheme": {`"utf8"`, `"legacy"`},
	"metric_name_escaping_scheme":   {`"underscores"`, `"dots"`, `"values"`, `""`},
	"protobuf_message":              {`"prometheus.WriteRequest"`, `"io.prometheus.write.v2.Request"`},
}

// alwaysWritten lists optional fields that are always set. A block without client_id and token_url
// is invalid, no data is sent without an endpoint, and the default detector uses inotify, which
// blocks the fake clock.
var alwaysWritten = []string{"client_id", "token_url", "endpoint", "detector"}

// neverWritten lists blocks that would contact external servers.
var neverWritten = []string{"sigv4", "azuread", "google_iam"}

// A configGenerator builds a configuration from known arguments with values of the right type,
// selected by choices. When choices is exhausted, it writes only required arguments.
type configGenerator struct {
	choices []byte
	server  string // host:port
	text    strings.Builder
}

// choose returns a number in [0, n).
func (c *configGenerator) choose(n int) int {
	if len(c.choices) == 0 {
		return 0
	}
	choice := int(c.choices[0]) % n
	c.choices = c.choices[1:]
	return choice
}

// generateConfig returns all components of chain. An invalid component is replaced by its minimal
// form, so that the others get past validation.
func (c *configGenerator) generateConfig(cfg pipeline.Config) []byte {
	texts := make([]string, len(chain))
	for i := range chain {
		texts[i] = (&configGenerator{server: c.server}).generateComponent(i, cfg.Kinds)
	}
	for i, minimal := range texts {
		texts[i] = c.generateComponent(i, cfg.Kinds)
		if err := pipeline.Validate(cfg, map[string][]byte{"a": []byte(strings.Join(texts, ""))}); err != nil {
			texts[i] = minimal
		}
	}
	return []byte(strings.Join(texts, ""))
}

// generateComponent returns the text of chain[i].
func (c *configGenerator) generateComponent(i int, kinds []component.Kind) string {
	c.text.Reset()
	at := slices.IndexFunc(kinds, func(k component.Kind) bool { return k.Name == chain[i].kind })
	fmt.Fprintf(&c.text, "%s \"x\" {\n%s\n", chain[i].kind, chain[i].refs)
	c.writeBody(kinds[at].Arguments())
	c.text.WriteString("}\n")
	return strings.ReplaceAll(c.text.String(), "SERVER", c.server)
}

// writeBody writes the required fields of the struct type t, and some optional ones.
func (c *configGenerator) writeBody(t reflect.Type) {
	var optional []reflect.StructField
	for _, f := range listFields(t) {
		name, flags, _ := strings.Cut(f.Tag.Get("alloy"), ",")
		switch {
		case name == "targets" || name == "forward_to" || slices.Contains(neverWritten, name):
		case strings.HasSuffix(flags, "optional") && !slices.Contains(alwaysWritten, name):
			optional = append(optional, f)
		default:
			c.writeField(name, f.Type)
		}
	}
	for range min(c.choose(5), len(optional)) {
		i := c.choose(len(optional))
		name, _, _ := strings.Cut(optional[i].Tag.Get("alloy"), ",")
		c.writeField(name, optional[i].Type)
		optional = slices.Delete(optional, i, i+1)
	}
}

// listFields returns the arguments and blocks of a struct.
func listFields(t reflect.Type) (all []reflect.StructField) {
	for f := range t.Fields() {
		switch _, flags, _ := strings.Cut(f.Tag.Get("alloy"), ","); {
		case flags == "squash":
			all = append(all, listFields(f.Type)...)
		case strings.HasPrefix(flags, "attr"), strings.HasPrefix(flags, "block"):
			all = append(all, f)
		}
	}
	return all
}

// writeField writes an argument or a block.
func (c *configGenerator) writeField(name string, t reflect.Type) {
	for inner := t; ; inner = inner.Elem() {
		if inner.Kind() == reflect.Struct {
			label := ""
			for f := range inner.Fields() {
				if f.Tag.Get("alloy") == ",label" {
					label = ` "x"`
				}
			}
			fmt.Fprintf(&c.text, "%s%s {\n", name, label)
			c.writeBody(inner)
			c.text.WriteString("}\n")
			return
		}
		if inner.Kind() != reflect.Pointer && inner.Kind() != reflect.Slice {
			break
		}
	}
	fmt.Fprintf(&c.text, "%s = %s\n", name, c.chooseValue(name, t))
}

// chooseValue returns a value for an argument.
func (c *configGenerator) chooseValue(name string, t reflect.Type) string {
	list := validValues[name]
	switch {
	case list != nil:
	case t == reflect.TypeFor[time.Duration]():
		list = []string{`"10s"`, `"500ms"`, `"1s"`, `"1m"`, `"1h"`, `"0s"`}
	case t.Kind() == reflect.Pointer:
		return c.chooseValue("", t.Elem())
	case t.Kind() == reflect.Slice:
		return "[" + strings.Repeat(c.chooseValue("", t.Elem())+", ", c.choose(3)) + "]"
	case t.Kind() == reflect.Map:
		return "{" + c.chooseValue("", t.Key()) + " = " + c.chooseValue("", t.Elem()) + "}"
	case t.Kind() == reflect.Bool:
		list = []string{"true", "false"}
	case t.Kind() == reflect.String, t.Kind() == reflect.Struct, t.Kind() == reflect.Interface:
		list = []string{`"a"`, `""`, `"Z\xfcrich"`, `"a\n"`, `"a b"`, `"$1"`, `"(.*)"`, `"\x00"`, `"{{"`, `"/a?b=c"`, `sys.env("DIVVY_IS_NOT_SET")`}
	default:
		list = []string{"1", "0", "2", "1000", "1000000000"}
	}
	return list[c.choose(len(list))]
}

// A generated configuration is either rejected, or loads, reloads, scrapes and stops. It never
// crashes the process.
func FuzzConfigurationsOfValidPieces(f *testing.F) {
	f.Add([]byte{})
	random := rand.New(rand.NewPCG(1, 2))
	for range 20 {
		choices := make([]byte, 600)
		for i := range choices {
			choices[i] = byte(random.Uint32())
		}
		f.Add(choices)
	}
	f.Chdir(f.TempDir())
	if err := os.WriteFile("text", []byte("Z\xfcrich\n"), 0o600); err != nil {
		f.Fatal(err)
	}
	// Discovery uses its own dialer, so its server is outside the synctest bubble. An idle
	// connection would block the fake clock, so the server closes connections.
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Connection", "close")
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `[{"targets": ["10.0.0.1:80"], "labels": {"a": "b"}}]`)
	}))
	server.Config.ReadHeaderTimeout = 100 * time.Millisecond
	server.Start()
	f.Cleanup(server.Close)
	f.Fuzz(func(t *testing.T, choices []byte) {
		c := &configGenerator{choices: choices, server: server.Listener.Addr().String()}
		synctest.Test(t, func(t *testing.T) { runChain(t, c, len(choices) == 0) })
	})
}

// runChain loads two configurations in turn. If they are minimal, targets must be scraped and
// samples must arrive.
func runChain(t *testing.T, c *configGenerator, minimal bool) {
	net := testnet.New()
	var scrapes, writes atomic.Int64
	target := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			writes.Add(1)
			return
		}
		scrapes.Add(1)
		fmt.Fprint(w, "x{a=\"b\"} 1\n")
	})}
	for _, addr := range []string{"10.0.0.1:80", c.server} {
		listener := net.Listen(addr)
		go func() { _ = target.Serve(listener) }()
	}
	defer target.Close()
	registry := prometheus.NewRegistry()
	cfg := pipeline.Config{
		Kinds: components.All(), Level: component.Experimental, ShutdownDeadline: time.Minute,
		Env: component.Env{
			Dir: t.TempDir(), Registry: registry, Gatherer: registry, Dial: net.Dialer("10.0.0.2"),
			Self: "n", View: cell.New(owner.Alone("n")), MemoryAddr: "divvy.internal:12345",
		},
	}
	p := pipeline.New(cfg)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- p.Run(ctx) }()
	for range 2 {
		text := c.generateConfig(cfg)
		sources := map[string][]byte{filepath.Join("conf", "main.alloy"): text}
		invalid, err := pipeline.Validate(cfg, sources), p.Load(sources)
		if (minimal && err != nil) || (invalid != nil && err == nil) {
			t.Errorf("%s\nLoad: %v\nValidate: %v", text, err, invalid)
		}
		time.Sleep(2 * time.Minute)
		if _, err := registry.Gather(); err != nil {
			t.Errorf("%s\nGather: %v", text, err)
		}
	}
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
	if minimal && (scrapes.Load() == 0 || writes.Load() == 0) {
		t.Errorf("%d scrapes, %d writes", scrapes.Load(), writes.Load())
	}
}
