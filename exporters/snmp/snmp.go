// Package snmp exports the metrics of SNMP devices, using the collector of snmp_exporter.
//
// Modules define the variables to request, and auths the credentials. The built-in ones are in
// snmp.yml.gz, which is compressed with gzip -9n. Add only the new modules of snmp_exporter's
// snmp.yml to it: in the existing ones, its releases change units and labels and remove metrics.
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

	"github.com/divvy-collector/divvy/exporters/globalflags"
	"github.com/divvy-collector/divvy/exporters/snmp/snmpconfig"
)

//go:embed snmp.yml.gz
var compressedConfig []byte

// builtinConfig caches the parsed snmp.yml.gz only while it is in use, because it is large.
var builtinConfig struct {
	sync.Mutex
	weak.Pointer[config.Config]
}

// Known returns snmp_exporter's built-in modules and auths. The caller must not modify them.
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
	var c *config.Config
	if err == nil {
		c, err = snmpconfig.Parse(text)
	}
	if err != nil {
		panic(fmt.Sprintf("BUG: snmp.yml.gz: %v", err))
	}

	builtinConfig.Pointer = weak.Make(c)
	return c
}

// Merge returns the modules and auths of both configurations; other takes precedence.
func Merge(c, other *config.Config) *config.Config {
	out := &config.Config{Modules: maps.Clone(c.Modules), Auths: maps.Clone(c.Auths)}
	maps.Copy(out.Modules, other.Modules)
	maps.Copy(out.Auths, other.Auths)
	return out
}

// An Exporter queries devices. It is safe for concurrent use once its fields are set.
type Exporter struct {
	Config *config.Config
	Walks  map[string]Walk // by name; they override the settings of modules
	AtOnce int             // the number of modules collected concurrently from one device
	Log    *slog.Logger
}

// A Walk overrides the request settings of a module.
type Walk struct {
	MaxRepetitions uint32
	Retries        int
	Timeout        time.Duration // of each request
	Unconnected    bool          // accepts responses from other addresses than the target
}

// globalFlags are the flags of snmp_exporter. All Exporters use fixedFlags, which leaves counters
// as the device reports them.
var (
	globalFlags = globalflags.New()
	fixedFlags  = map[string][]string{"snmp.wrap-large-counters": {"false"}}
)

// ServeHTTP queries the device in the parameter target.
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
	registry := prometheus.NewRegistry()
	selfMetrics := prometheus.NewRegistry()
	c := deviceCollector{
		ctx:         r.Context(),
		target:      q.Get("target"),
		snmpContext: q.Get("snmp_context"),
		auth:        auth,
		modules:     modules,
		workers:     e.AtOnce,
		log:         e.Log.With("auth", name, "target", q.Get("target")),
		metrics:     newScrapeMetrics(selfMetrics),
	}
	c.Collector = collector.New(c.ctx, c.target, name, c.snmpContext, "", auth, nil, c.log, c.metrics, c.workers, false)
	registry.MustRegister(c)

	// Gatherers run in order, so selfMetrics includes this scrape. An error fails the whole
	// response.
	promhttp.HandlerFor(prometheus.Gatherers{registry, selfMetrics}, promhttp.HandlerOpts{}).ServeHTTP(w, r)
}

// resolveModules returns the modules named in the comma-separated lists, without duplicates and
// with the named Walk applied.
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
			changed.WalkParams.MaxRepetitions = w.MaxRepetitions
			changed.WalkParams.Retries = &w.Retries
			changed.WalkParams.Timeout = w.Timeout
			changed.WalkParams.UseUnconnectedUDPSocket = m.WalkParams.UseUnconnectedUDPSocket || w.Unconnected
			m = &changed
		}

		if !slices.Contains(names[:i], name) {
			out = append(out, namedModule{collector.NewNamedModule(name, m), name})
		}
	}
	return out, nil
}
