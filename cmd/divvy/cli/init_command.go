package cli

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// clusterSteps is a format for the paths of the configuration and the secret, and then for both as arguments.
const clusterSteps = `
For a cluster, copy %s and %s to each machine. Keep the secret out of version control.
Replace HOST1,HOST2 by some of the machines, and run this on each:

  divvy run --cluster.enabled --cluster.secret-file=%s --cluster.join-addresses=HOST1,HOST2 \
    --server.http.listen-addr=0.0.0.0:12345 --server.http.restrict-clients %s
`

// newInitCommand returns divvy init.
func newInitCommand(con console) *cobra.Command {
	offered := listStarters(con.variant.Kinds)
	names := offered.listNames()

	return &cobra.Command{
		Use:   "init KIND [DIRECTORY]",
		Short: "Write a first configuration with a test",
		Long: "Write KIND.alloy, a commented configuration, and its test KIND.test.yaml into DIRECTORY; the default\n" +
			"is the current one. If either file exists, nothing is written. Also write cluster.secret, which the\n" +
			"nodes of a cluster share, unless it exists. KIND is one of:\n" + offered.formatTable(),
		Example: "  divvy init host\n  divvy init host agent/",
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 0 {
				return names, cobra.ShellCompDirectiveNoFileComp
			}
			return nil, cobra.ShellCompDirectiveFilterDirs
		},
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 || len(args) > 2 {
				return errors.New("divvy init takes a KIND and optionally a DIRECTORY; the kinds are " +
					strings.Join(names, ", "))
			}
			if !slices.Contains(names, args[0]) {
				return fmt.Errorf("there is no configuration %q in this build; use one of %s", args[0], strings.Join(names, ", "))
			}

			dir := "."
			if len(args) == 2 {
				dir = args[1]
			}
			config, test, err := writeStarter(args[0], dir)
			if err != nil {
				return err
			}

			secret, err := writeSecret(dir)
			if err != nil {
				return err
			}

			fmt.Fprintf(con.out, "Wrote %s and %s.\nSet the addresses of your receivers in the first file, then:\n\n",
				config, test)
			for _, command := range []string{"validate", "test", "run"} {
				fmt.Fprintf(con.out, "  divvy %s %s\n", command, quotePath(config))
			}
			fmt.Fprintf(con.out, clusterSteps, config, secret, quotePath(secret), quotePath(config))
			return nil
		},
	}
}

var plainPath = regexp.MustCompile(`^[\w./-]+$`)

// quotePath returns path as an argument for a shell.
func quotePath(path string) string {
	if strings.HasPrefix(path, "-") {
		path = "./" + path
	}
	if plainPath.MatchString(path) {
		return path
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}
