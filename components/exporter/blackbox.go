package exporter

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/blackbox_exporter/config"
	"github.com/prometheus/blackbox_exporter/prober"
	"github.com/prometheus/common/promslog"
	"go.yaml.in/yaml/v3"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/internal/clients/httpauth"
	"github.com/divvy-collector/divvy/internal/components/exporting"
	"github.com/divvy-collector/divvy/internal/runtime/trait"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Blackbox returns the component type prometheus.exporter.blackbox.
func Blackbox() component.Kind {
	return exporting.NewKind("blackbox", openBlackbox, trait.NamesInstance)
}

type blackboxArguments struct {
	// The modules, in blackbox_exporter's format. The file is read when the arguments change.
	Config     alloytypes.OptionalSecret `alloy:"config,attr,optional"`
	ConfigFile string                    `alloy:"config_file,attr,optional"`

	Offset  time.Duration    `alloy:"probe_timeout_offset,attr,optional"` // subtracted from the scrape timeout
	Targets []args.Target    `alloy:"targets,attr,optional"`
	Blocks  []blackboxTarget `alloy:"target,block,optional"`
}

type blackboxTarget struct {
	Name    string            `alloy:"name,attr"`
	Address string            `alloy:"address,attr"`
	Module  string            `alloy:"module,attr,optional"` // empty: http_2xx
	Labels  map[string]string `alloy:"labels,attr,optional"`
}

// SetToDefault sets the documented default.
func (a *blackboxArguments) SetToDefault() { *a = blackboxArguments{Offset: time.Second / 2} }

// Validate reports invalid modules and targets.
func (a *blackboxArguments) Validate() error {
	_, targetsErr := a.buildTargets()
	errs := []error{targetsErr}
	if (a.ConfigFile == "") == (a.Config.Value == "") {
		errs = append(errs, errors.New("set exactly one of config and config_file"))
	}
	if a.Config.Value != "" {
		_, err := parseBlackboxModules(a.Config.Value)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func (a *blackboxArguments) buildTargets() ([]exporting.Target, error) {
	list, err := exporting.ParseTargets(a.Targets, "module")
	if len(a.Targets) > 0 && len(a.Blocks) > 0 {
		err = errors.New("use targets or target blocks, not both")
	}
	for _, b := range a.Blocks {
		list = append(list, exporting.Target{Name: b.Name, Labels: b.Labels, Params: map[string]string{"target": b.Address, "module": b.Module}})
	}
	return list, err
}

// parseBlackboxModules parses modules as blackbox_exporter does, and their cipher suites.
func parseBlackboxModules(text string) (*config.Config, error) {
	rest, suites, err := cutCipherSuites(text)
	if err != nil {
		return nil, explainModulesError([]byte(text), err)
	}

	c := new(config.Config)
	d := yaml.NewDecoder(strings.NewReader(rest))
	d.KnownFields(true)
	if err := d.Decode(c); err != nil {
		return nil, explainModulesError([]byte(text), err)
	}

	for name, module := range c.Modules {
		httpauth.SetCipherSuites(&module.HTTP.HTTPClientConfig.TLSConfig, suites[name])
		c.Modules[name] = module
	}
	return c, nil
}

func openBlackbox(env component.Env, a blackboxArguments) (*exporting.Source, error) {
	text := a.Config.Value
	if a.ConfigFile != "" {
		b, err := os.ReadFile(a.ConfigFile)
		if err != nil {
			return nil, fmt.Errorf("read config_file: %w", err)
		}
		text = string(b)
	}
	modules, err := parseBlackboxModules(text)
	if err != nil {
		return nil, err
	}

	targets, err := a.buildTargets()
	if err != nil {
		return nil, err
	}
	for _, t := range targets {
		if name := t.Params["module"]; name != "" && modules.Modules[name].Prober == "" {
			env.Log.Warn("there is no such module: the target cannot be probed", "module", name, "target", t.Name)
		}
	}

	level := promslog.NewLevel() // the log level of probes
	if err := level.Set("debug"); err != nil {
		return nil, err
	}
	probe := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		prober.Handler(w, r, modules, env.Log, new(prober.ResultHistory), a.Offset.Seconds(), nil, nil, &promslog.Config{Level: level, Writer: io.Discard})
	})

	usesCredentials := func(q url.Values) bool {
		return hasBlackboxCredentials(modules.Modules[cmp.Or(q.Get("module"), "http_2xx")])
	}
	return &exporting.Source{Instance: env.ID, Targets: targets, Metrics: guardCredentials(probe, targets, usesCredentials)}, nil
}
