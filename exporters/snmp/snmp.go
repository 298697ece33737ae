// Package snmp tells about devices that speak SNMP, with the collector of snmp_exporter.
//
// What to ask a device for is in modules, and how in auths. Those that snmp_exporter comes
// with are in snmp.yml.gz, which has to be of the version that go.mod names: copy its
// snmp.yml and compress it with gzip -9n.
package snmp

import (
	"bytes"
	"compress/gzip"
	_ "embed"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
	"weak"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/prometheus/snmp_exporter/collector"
	"github.com/prometheus/snmp_exporter/config"
	"go.yaml.in/yaml/v2"

	"github.com/divvy-collector/divvy/exporters/flags"
)

//go:embed snmp.yml.gz
var compressedConfig []byte

// builtinConfig is what came with snmp_exporter, for as long as somebody uses it: it is large.
var builtinConfig struct {
	sync.Mutex
	weak.Pointer[config.Config]
}

// Known returns the modules and auths that snmp_exporter comes with. Do not change them.
func Known() *config.Config {
	builtinConfig.Lock()
	defer builtinConfig.Unlock()
	if c := builtinConfig.Value(); c != nil {
		return c
	}
	r, err := gzip.NewReader(bytes.NewReader(compressedConfig))
	if err != nil {
		panic(fmt.Sprintf("BUG: snmp.yml.gz: %v", err))
	}
	text, err := io.ReadAll(r)
	c := new(config.Config)
	if err == nil {
		err = yaml.UnmarshalStrict(text, c)
	}
	if err != nil {
		panic(fmt.Sprintf("BUG: snmp.yml.gz: %v", err))
	}
	builtinConfig.Pointer = weak.Make(c)
	return c
}

// Merge returns c with the modules and auths of other, which win.
func Merge(c, other *config.Config) *config.Config {
	out := &config.Config{Modules: maps.Clone(c.Modules), Auths: maps.Clone(c.Auths)}
	maps.Copy(out.Modules, other.Modules)
	maps.Copy(out.Auths, other.Auths)
	return out
}

// An Exporter asks devices. Any number of goroutines may use it, once it has its fields.
type Exporter struct {
	Config *config.Config
	Walks  map[string]Walk // by name, instead of what the modules say
	AtOnce int             // modules that one device is asked for at a time
	Log    *slog.Logger
}

// A Walk overrides the request settings of a module.
type Walk struct {
	MaxRepetitions uint32
	Retries        int
	Timeout        time.Duration // of each request
	Unconnected    bool          // accepts responses from other addresses than the target
}

// globalFlags are the flags of snmp_exporter, and plain is what all Exporters want: counters as
// the device has them.
var (
	globalFlags = flags.New()
	fixedFlags  = map[string][]string{"snmp.wrap-large-counters": {"false"}}
)

// ServeHTTP asks the device in the parameter target.
func (e *Exporter) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	if q.Get("target") == "" {
		http.Error(w, "the parameter target is missing", http.StatusBadRequest)
		return
	}
	name := q.Get("auth")
	if name == "" {
		name = "public_v2"
	}
	auth := e.Config.Auths[name]
	if auth == nil {
		http.Error(w, fmt.Sprintf("there is no auth %q", name), http.StatusBadRequest)
		return
	}
	modules, err := e.resolveModules(q["module"], q.Get("walk_params"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	defer globalFlags.Use(fixedFlags)()
	registry, selfMetrics := prometheus.NewRegistry(), prometheus.NewRegistry()
	c := deviceCollector{
		ctx: r.Context(), target: q.Get("target"), snmpContext: q.Get("snmp_context"), auth: auth, modules: modules,
		workers: e.AtOnce, log: e.Log.With("auth", name, "target", q.Get("target")), metrics: newScrapeMetrics(selfMetrics),
	}
	c.Collector = collector.New(c.ctx, c.target, name, c.snmpContext, auth, nil, c.log, c.metrics, c.workers, false)
	registry.MustRegister(c)
	// Gatherers run in order, so own includes this scrape. An error is the whole response.
	promhttp.HandlerFor(prometheus.Gatherers{registry, selfMetrics}, promhttp.HandlerOpts{}).ServeHTTP(w, r)
}

// resolveModules returns those that are named, in lists with commas, each once.
func (e *Exporter) resolveModules(lists []string, walk string) (out []namedModule, err error) {
	names := strings.FieldsFunc(strings.Join(lists, ","), func(r rune) bool { return r == ',' })
	if len(names) == 0 {
		names = []string{"if_mib"}
	}
	for i, name := range names {
		m := e.Config.Modules[name]
		if m == nil {
			return nil, fmt.Errorf("there is no module %q", name)
		}
		if w, ok := e.Walks[walk]; ok {
			changed := *m
			changed.WalkParams.MaxRepetitions, changed.WalkParams.Retries, changed.WalkParams.Timeout = w.MaxRepetitions, &w.Retries, w.Timeout
			changed.WalkParams.UseUnconnectedUDPSocket = m.WalkParams.UseUnconnectedUDPSocket || w.Unconnected
			m = &changed
		}
		if !slices.Contains(names[:i], name) {
			out = append(out, namedModule{collector.NewNamedModule(name, m), name})
		}
	}
	return out, nil
}
