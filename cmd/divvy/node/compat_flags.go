package node

import (
	"errors"
	"fmt"

	"github.com/spf13/pflag"
)

// compatFlags holds flags that exist for compatibility with Alloy. The flags of unsupported
// features are accepted only at their default, so that a command line that spells out the default
// keeps working.
type compatFlags struct {
	graphQL           bool
	graphQLPlayground bool
	priority          string
}

func (f *compatFlags) registerFlags(fs *pflag.FlagSet) {
	const only = "accepted at its default only: "
	fs.BoolVar(&f.graphQL, "server.http.enable-graphql", false, only+"there is no GraphQL API")
	fs.BoolVar(&f.graphQLPlayground, "server.http.enable-graphql-playground", false, only+"there is no GraphQL API")
	fs.StringVar(&f.priority, "windows.priority", "normal", only+"priority is set by the system that starts divvy")
}

// validate returns an error for each flag that requests an unsupported feature.
func (f *compatFlags) validate() error {
	var errs []error
	rejectIf := func(set bool, flag, remedy string) {
		if set {
			errs = append(errs, fmt.Errorf("--%s cannot work: %s", flag, remedy))
		}
	}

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
