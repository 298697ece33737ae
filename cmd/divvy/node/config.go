package node

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/cmd/divvy/build"
	"github.com/divvy-collector/divvy/cmd/divvy/configfile"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Config holds the flags of divvy run. The zero value is not usable: start from DefaultConfig. It
// is read once, when a Collector is opened; reloadable settings are in the configuration file.
type Config struct {
	Variant build.Variant
	Files   configfile.Reader
	HTTP    HTTPConfig
	Cluster ClusterConfig

	WatchConfig      bool                // reload the configuration when its files change
	StoragePath      string              // directory of the queues; created if missing
	StorageRequired  bool                // do not start if StoragePath cannot be written
	Stability        component.Stability // minimum stability of components
	ShutdownDeadline time.Duration       // how long components may take to stop and drain

	compat compatFlags
}

// HTTPConfig holds the settings of the HTTP server.
type HTTPConfig struct {
	ListenAddr    string // host:port; port 0 selects a free one
	MemoryAddr    string // host:port by which components reach divvy without a network
	PathPrefix    string // of the UI and of /api/v0/web
	Pprof         bool   // serve /debug/pprof
	BundleRefused bool   // /-/support responds with 403

	AnyProbeTarget bool // anonymous clients may choose where blackbox and snmp send credentials

	AllowedHosts    []string // see listener.Hosts
	RestrictClients bool     // remote clients must authenticate
}

// RestrictVariable has the default of --server.http.restrict-clients.
const RestrictVariable = "DIVVY_RESTRICT_CLIENTS"

// loadHosts returns the names by which clients may address divvy's own ports.
func (c *HTTPConfig) loadHosts() listener.Hosts {
	machine, _ := os.Hostname() // without it, clients have the other names
	return listener.Hosts{Own: []string{machine, c.ListenAddr}, Allowed: c.AllowedHosts}
}

// DefaultConfig returns the defaults of the flags of divvy run.
func DefaultConfig(variant build.Variant) Config {
	return Config{
		Variant: variant,
		Files:   configfile.Reader{Language: configfile.Language{Kinds: variant.Kinds, Blocks: newNopBlocks()}},
		HTTP: HTTPConfig{
			ListenAddr: "127.0.0.1:12345",
			MemoryAddr: "divvy.internal:12345",
			PathPrefix: "/",
			Pprof:      true,
		},
		Cluster:          defaultClusterConfig(variant.PeerProviders),
		StoragePath:      "data-divvy/",
		StorageRequired:  true,
		Stability:        component.GenerallyAvailable,
		ShutdownDeadline: 10 * time.Minute,
	}
}

// RegisterFlags binds c to fs. It is the only place that names these flags.
func (c *Config) RegisterFlags(fs *pflag.FlagSet) {
	c.HTTP.registerFlags(fs)
	c.Cluster.registerFlags(fs)

	fs.BoolVar(&c.WatchConfig, "config.watch", c.WatchConfig,
		"reload the configuration when the files of PATH change; by default $"+WatchVariable)
	fs.StringVar(&c.StoragePath, "storage.path", c.StoragePath, "`directory` where queues are kept")
	fs.BoolVar(&c.StorageRequired, "storage.required", c.StorageRequired,
		"do not start if the storage path cannot be written; a full or read-only disk only causes a warning")
	fs.Var((*stabilityFlag)(&c.Stability), "stability.level",
		"least stable components to allow: experimental, public-preview or generally-available")
	fs.DurationVar(&c.ShutdownDeadline, "feature.component-shutdown-deadline", c.ShutdownDeadline,
		"how long components may take to stop; for up to 30s of that time they send queued data")

	c.Files.RegisterFlags(fs)
	c.compat.registerFlags(fs)
	acceptWithoutEffect(fs)
}

func (c *HTTPConfig) registerFlags(fs *pflag.FlagSet) {
	fs.StringVar(&c.ListenAddr, "server.http.listen-addr", c.ListenAddr, "`host:port` to serve HTTP on")
	fs.StringVar(&c.MemoryAddr, "server.http.memory-addr", c.MemoryAddr,
		"`host:port` at which components reach this divvy without using the network")
	fs.StringVar(&c.PathPrefix, "server.http.ui-path-prefix", c.PathPrefix, "`path` under which the UI is served")
	fs.BoolVar(&c.Pprof, "server.http.enable-pprof", c.Pprof, "serve profiles of divvy itself under /debug/pprof")
	fs.BoolVar(&c.AnyProbeTarget, "server.http.allow-any-probe-target", c.AnyProbeTarget,
		"let anonymous clients have the blackbox and snmp exporters send credentials to any target")
	fs.BoolVar(&c.BundleRefused, "server.http.disable-support-bundle", c.BundleRefused,
		"do not serve the support bundle under /-/support")
	fs.StringSliceVar(&c.AllowedHosts, "server.http.allowed-hosts", c.AllowedHosts,
		"host `names` that requests may have besides localhost and IP addresses, such as a proxy's, or *; "+
			"empty: names are checked only on loopback")
	fs.BoolVar(&c.RestrictClients, "server.http.restrict-clients", c.RestrictClients,
		"give remote clients only readiness and metrics unless they authenticate, and ask no password on loopback; "+
			"by default $"+RestrictVariable)
}

// Validate returns all errors in c, joined. Each error names the flag and its valid values.
func (c *Config) Validate() error {
	errs := []error{c.HTTP.validate(), c.Cluster.Validate(), c.Files.Validate(), c.compat.validate()}
	if c.StoragePath == "" {
		errs = append(errs, errors.New("--storage.path is empty; name a directory"))
	}
	if c.ShutdownDeadline <= 0 {
		errs = append(errs, fmt.Errorf("--feature.component-shutdown-deadline %s is not positive", c.ShutdownDeadline))
	}
	return errors.Join(errs...)
}

// ValidateWithDefaults is Validate for flags that have just been parsed.
func (c Config) ValidateWithDefaults() error {
	c.Cluster.applyDefaults()
	return c.Validate()
}

func (c *HTTPConfig) validate() error {
	var errs []error
	for _, f := range []struct{ flag, addr string }{
		{"server.http.listen-addr", c.ListenAddr},
		{"server.http.memory-addr", c.MemoryAddr},
	} {
		if _, _, err := net.SplitHostPort(f.addr); err != nil {
			errs = append(errs, fmt.Errorf("--%s %q is not host:port", f.flag, f.addr))
		}
	}

	for _, name := range c.AllowedHosts {
		if name != "*" && strings.ContainsAny(name, "/* ") {
			errs = append(errs, fmt.Errorf("--server.http.allowed-hosts %q is no host name; write divvy.example.org, or * for all", name))
		}
	}

	if !strings.HasPrefix(c.PathPrefix, "/") {
		errs = append(errs, fmt.Errorf("--server.http.ui-path-prefix %q does not begin with /", c.PathPrefix))
	}
	return errors.Join(errs...)
}

// A stabilityFlag is a component.Stability on the command line.
type stabilityFlag component.Stability

// String returns the level as the command line spells it.
func (s *stabilityFlag) String() string { return component.Stability(*s).String() }

// Type names the kind of value in the help text.
func (s *stabilityFlag) Type() string { return "level" }

// Set parses a stability level.
func (s *stabilityFlag) Set(text string) error {
	levels := []component.Stability{component.Experimental, component.PublicPreview, component.GenerallyAvailable}
	for _, level := range levels {
		if level.String() == text {
			*s = stabilityFlag(level)
			return nil
		}
	}
	return errors.New("use experimental, public-preview or generally-available")
}

// flagValues returns name=value of every flag.
func (c *Config) flagValues() []string {
	var lines []string
	fs := pflag.NewFlagSet("", pflag.ContinueOnError)
	// The flags' defaults are the values that c holds: the set is bound to a copy.
	bound := *c
	bound.RegisterFlags(fs)

	fs.VisitAll(func(f *pflag.Flag) { lines = append(lines, f.Name+"="+f.Value.String()) })
	return lines
}
