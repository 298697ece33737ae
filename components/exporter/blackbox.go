package exporter

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/blackbox_exporter/prober"
	"github.com/prometheus/common/promslog"

	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Blackbox returns the component type prometheus.exporter.blackbox.
func Blackbox() component.Kind {
	return exportercore.NewKind("blackbox", openBlackbox, component.NamesInstance)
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

func (a *blackboxArguments) buildTargets() ([]exportercore.Target, error) {
	list, err := exportercore.ParseTargets(a.Targets, "module")
	if len(a.Targets) > 0 && len(a.Blocks) > 0 {
		err = errors.New("use targets or target blocks, not both")
	}
	for _, b := range a.Blocks {
		list = append(list, exportercore.Target{Name: b.Name, Labels: b.Labels, Params: map[string]string{"target": b.Address, "module": b.Module}})
	}
	return list, err
}

func openBlackbox(env component.Env, a blackboxArguments) (*exportercore.Source, error) {
	text := a.Config.Value
	if a.ConfigFile != "" {
		b, err := charset.ReadStream(a.ConfigFile)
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

	probe := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// The handler decodes a target without a scheme once more, which would change "%2F" and "+".
		params := r.URL.Query()
		params.Set("target", url.QueryEscape(params.Get("target")))
		prober.Handler(w, r, modules, env.Log, new(prober.ResultHistory), a.Offset.Seconds(), params, nil, newProbeLogConfig(env.Log))
	})

	usesCredentials := func(q url.Values) bool {
		return hasBlackboxCredentials(modules.Modules[cmp.Or(q.Get("module"), "http_2xx")])
	}
	return &exportercore.Source{Instance: env.ID, Targets: targets, Metrics: guardCredentials(probe, targets, usesCredentials)}, nil
}

// newProbeLogConfig sends the errors of a probe to log. The prober's own debug messages stay off,
// because they quote the lines that it sends, such as passwords.
func newProbeLogConfig(log *slog.Logger) *promslog.Config {
	c := &promslog.Config{Level: promslog.NewLevel(), Format: promslog.NewFormat(), Writer: probeLog{log}}
	_ = c.Format.Set("json")
	return c
}

// A probeLog logs each JSON record at the level debug, since probe_success reports a failed probe.
type probeLog struct{ log *slog.Logger }

func (p probeLog) Write(record []byte) (int, error) {
	var fields map[string]any
	if err := json.Unmarshal(record, &fields); err != nil {
		return 0, err
	}

	var attrs []any
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		if !slices.Contains([]string{slog.TimeKey, slog.LevelKey, slog.SourceKey, slog.MessageKey}, key) {
			attrs = append(attrs, key, fields[key])
		}
	}
	p.log.Debug(fmt.Sprint(fields[slog.MessageKey]), attrs...)
	return len(record), nil
}
