package configfile

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
)

// A Merged describes the parts of a Collector's configuration that a single path cannot. Its
// zero value describes a configuration that is only that path.
type Merged struct {
	Overlays []string          // names of the parts after the first, in order
	Inline   map[string][]byte // content of the parts that are not files, by name
}

// ListNames returns the names of all parts, given that of the first.
func (m Merged) ListNames(first string) []string {
	return append([]string{first}, m.Overlays...)
}

// Describe returns the name of the whole configuration for messages.
func (m Merged) Describe(first string) string {
	return strings.Join(m.ListNames(first), " + ")
}

// MergeHelp is the help text of the commands that call SelectConfig.
const MergeHelp = "Several files of the OpenTelemetry Collector are merged in order. Name them with --config,\n" +
	"or as arguments with --config.format=otelcol.\n"

// profilesGate is the feature gate that the Collector needs for pipelines of profiles. It changes
// nothing in divvy, which leaves those pipelines out.
const profilesGate = "service.profilesSupport"

// AddConfigFlag adds the flags with which the Collector names and changes its configuration.
func AddConfigFlag(cmd *cobra.Command, locations *[]string) {
	cmd.Flags().StringArrayVar(locations, "config", nil,
		"`location` of a configuration: PATH, file:PATH, env:VARIABLE or yaml:TEXT; repeat it to merge several; "+
			"it is the Collector's unless you set --config.format")
	cmd.Flags().StringArray("set", nil,
		"`KEY=VALUE` that overrides the Collector's files, such as processors.batch.timeout=2s; repeat it to set several")
	cmd.Flags().StringSlice("feature-gates", nil, "`list` of the Collector's feature gates; only "+profilesGate+" is accepted")
}

// ApplyCollectorFlags adds a part for each --set, and checks the feature gates.
func (m *Merged) ApplyCollectorFlags(cmd *cobra.Command) error {
	gates, _ := cmd.Flags().GetStringSlice("feature-gates") // AddConfigFlag has defined both flags
	for _, gate := range gates {
		if strings.TrimLeft(gate, "+-") != profilesGate {
			return fmt.Errorf("divvy does not have the Collector's feature gate %q; remove it from --feature-gates", gate)
		}
	}

	settings, _ := cmd.Flags().GetStringArray("set")
	for i, setting := range settings {
		name := fmt.Sprintf("--set #%d", i+1) // the value may be a password
		key, value, ok := strings.Cut(setting, "=")
		if !ok {
			return fmt.Errorf("%s has no equals sign; write for example --set=processors.batch.timeout=2s", name)
		}

		key = strings.ReplaceAll(strings.TrimSpace(key), ".", "::")
		m.Inline[name] = []byte(key + ": " + strings.TrimSpace(value))
		m.Overlays = append(m.Overlays, name)
	}
	return nil
}

// locationScheme matches the scheme of a location. As in the Collector, a single letter is a drive.
var locationScheme = regexp.MustCompile(`^([A-Za-z][A-Za-z0-9+.-]+):`)

// ParseLocations returns the name of the first part of a configuration, and its other parts. They
// are given either as paths or as values of --config; one of the two must not be empty.
func ParseLocations(paths, locations []string) (first string, m Merged, err error) {
	if len(paths) > 0 && len(locations) > 0 {
		return "", m, errors.New("the order of the files is ambiguous; name all of them with --config, or none")
	}

	names := paths
	m.Inline = map[string][]byte{}
	for i, location := range locations {
		prefix := locationScheme.FindString(location)
		name := strings.TrimPrefix(location, prefix)

		switch prefix {
		case "", "file:":
		case "env:":
			m.Inline[location] = []byte(os.Getenv(name))
			name = location
		case "yaml:":
			text := name
			name = fmt.Sprintf("--config #%d", i+1) // the text may contain a password
			m.Inline[name] = []byte(text)
		default:
			return "", m, fmt.Errorf("--config does not support the scheme %q; use PATH, file:PATH, env:VARIABLE or yaml:TEXT", prefix)
		}
		names = append(names, name)
	}

	m.Overlays = names[1:]
	return names[0], m, nil
}

// SelectConfig records in r the configuration that the command line names, and returns the name of
// its first part. --config implies the format otelcol, unless it names a file in divvy's language.
func (r *Reader) SelectConfig(cmd *cobra.Command, paths, locations []string) (path string, err error) {
	if len(paths)+len(locations) == 0 {
		return "", requireOnePath(cmd, paths)
	}

	path, r.Merged, err = ParseLocations(paths, locations)
	if err != nil {
		return "", err
	}

	if err := r.Merged.ApplyCollectorFlags(cmd); err != nil {
		return "", err
	}

	hasDefaultFormat := !cmd.Flags().Changed("config.format")
	if len(locations) > 0 && hasDefaultFormat && !strings.HasSuffix(path, ".alloy") {
		r.Format = "otelcol"
	}

	if cmd.Flags().Changed("set") && r.Format != "otelcol" {
		return "", errors.New("--set applies only to the Collector's files; name them with --config")
	}
	if count := len(r.Merged.Overlays) + 1; count > 1 && r.Format != "otelcol" {
		return "", fmt.Errorf("%s takes exactly one PATH, got %d; only --config.format=otelcol merges several files",
			cmd.CommandPath(), count)
	}
	return path, nil
}

// requireOnePath accepts exactly one argument, and names it in the error.
func requireOnePath(cmd *cobra.Command, args []string) error {
	if len(args) == 1 {
		return nil
	}
	return fmt.Errorf("%s takes exactly one PATH, got %d; see divvy %s --help",
		cmd.CommandPath(), len(args), cmd.Name())
}
