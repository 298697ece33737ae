package main

import (
	"errors"
	"fmt"
	"regexp"

	"github.com/spf13/pflag"
)

// compatFlags holds flags that exist for compatibility with Alloy. The flags of unsupported
// features are accepted only at their default, so that a command line that spells out the default
// keeps working.
type compatFlags struct {
	format            string
	bypass            bool // run a converted configuration despite errors
	extraArgs         string
	graphQL           bool
	graphQLPlayground bool
	priority          string
}

func (f *compatFlags) registerFlags(fs *pflag.FlagSet) {
	const only = "accepted at its default only: "
	fs.StringVar(&f.format, "config.format", "alloy", "format of PATH: alloy, prometheus, promtail or otelcol")
	fs.BoolVar(&f.bypass, "config.bypass-conversion-errors", false,
		"run a converted configuration despite errors, omitting the invalid parts")
	fs.StringVar(&f.extraArgs, "config.extra-args", "",
		"ignored for the format alloy; promtail accepts -config.expand-env, which always applies")

	fs.BoolVar(&f.graphQL, "server.http.enable-graphql", false, only+"there is no GraphQL API")
	fs.BoolVar(&f.graphQLPlayground, "server.http.enable-graphql-playground", false, only+"there is no GraphQL API")
	fs.StringVar(&f.priority, "windows.priority", "normal", only+"priority is set by the system that starts divvy")
}

// needsConversion reports whether the configuration has to be converted.
func (f *compatFlags) needsConversion() bool { return converters[f.format] != nil }

// expandEnv matches the extra arguments that do not change a conversion.
var expandEnv = regexp.MustCompile(`^\s*(--?config\.expand-env(=true)?)?\s*$`)

// validate returns an error for each flag that requests an unsupported feature.
func (f *compatFlags) validate() error {
	var errs []error
	rejectIf := func(set bool, flag, remedy string) {
		if set {
			errs = append(errs, fmt.Errorf("--%s cannot work: %s", flag, remedy))
		}
	}

	rejectIf(f.format != "alloy" && f.format != "" && !f.needsConversion(), "config.format="+f.format,
		"divvy reads the formats alloy, prometheus, promtail and otelcol; convert the file first")
	rejectIf(f.needsConversion() && !expandEnv.MatchString(f.extraArgs), "config.extra-args="+f.extraArgs,
		"only -config.expand-env is supported; put other settings into the file")

	rejectIf(f.graphQL, "server.http.enable-graphql", "divvy has no GraphQL API; use /api/v0/web")
	rejectIf(f.graphQLPlayground, "server.http.enable-graphql-playground", "divvy has no GraphQL API; use /api/v0/web")
	rejectIf(f.priority != "normal" && f.priority != "", "windows.priority="+f.priority,
		"divvy does not set its own priority; set it where divvy is started")
	return errors.Join(errs...)
}

// acceptWithoutEffect adds flags that have no effect, so that existing command lines keep working.
// divvy reports no usage statistics, always fans out directly and has no community components; the
// other two flags are deprecated in Alloy.
func acceptWithoutEffect(fs *pflag.FlagSet) {
	fs.Bool("disable-reporting", false, "accepted; divvy reports no usage statistics")
	fs.Bool("feature.prometheus.direct-fanout.enabled", false, "accepted; a fan-out is always direct")
	fs.Bool("feature.community-components.enabled", false, "accepted; divvy has no community components")
	fs.Bool("cluster.use-discovery-v1", false, "accepted; without effect")
	fs.String("feature.prometheus.metric-validation-scheme", "", "accepted; without effect")

	for _, name := range []string{"cluster.use-discovery-v1", "feature.prometheus.metric-validation-scheme"} {
		if err := fs.MarkDeprecated(name, "it has no effect"); err != nil {
			panic("BUG: " + err.Error())
		}
	}
}
