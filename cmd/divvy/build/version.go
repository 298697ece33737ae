package build

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"time"
	_ "unsafe" // for go:linkname

	"github.com/prometheus/client_golang/prometheus"
	library "github.com/prometheus/common/version"
)

// sourceVersion is the newest version in CHANGELOG.md. The version that Go derives from Git is not
// used, because it is v0.0.0 in a clone without tags.
const sourceVersion = "v0.7.0"

// Set by make build through the linker. They are never written, so they are constants in all but name.
var (
	version string
	commit  string
	date    string
)

// constants holds constants.version and the other constants of the configuration language. If the
// variable were renamed upstream, it would be nil here and every test would fail.
//
// No public API serves: its package is internal, and offers no other way to set the version.
// It can go when the syntax module lets a program set constants.version.
//
//go:linkname constants github.com/grafana/alloy/syntax/internal/stdlib.constants
var constants map[string]string

// PublishVersion sets the version for User-Agent headers and for configurations, where it begins with v.
// After go install, the linker has set neither.
func PublishVersion() {
	b := Current()
	library.Version = b.Version
	constants["version"] = "v" + strings.TrimPrefix(b.Version, "v")
}

// An Info describes the source and toolchain of this binary.
type Info struct {
	Version, Commit, Date, Go, Platform string
}

// Current returns the values set by the linker, falling back to sourceVersion and the build
// information of the Go toolchain.
func Current() Info {
	b := Info{Version: version, Commit: commit, Date: date}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}
	return b.fillFrom(info)
}

// pseudoVersion matches the version of an untagged commit, such as
// v0.0.0-20060102150405-abcdef012345. Its groups are the time and the hash prefix.
var pseudoVersion = regexp.MustCompile(`[-.](\d{14})-([0-9a-f]{12})(\+|$)`)

// fillFrom returns b with its empty fields filled from info.
func (b Info) fillFrom(info *debug.BuildInfo) Info {
	fill := func(s *string, values ...string) { *s = cmp.Or(append([]string{*s}, values...)...) }

	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			fill(&b.Commit, s.Value)
		case "vcs.time":
			fill(&b.Date, s.Value)
		}
	}

	if part := pseudoVersion.FindStringSubmatch(info.Main.Version); part != nil {
		fill(&b.Commit, part[2])
		if t, err := time.Parse("20060102150405", part[1]); err == nil {
			fill(&b.Date, t.Format(time.RFC3339))
		}
	}

	fill(&b.Version, sourceVersion)
	fill(&b.Commit, "unknown")
	fill(&b.Date, "unknown")

	b.Go = runtime.Version()
	b.Platform = runtime.GOOS + "/" + runtime.GOARCH
	return b
}

// String returns the text of divvy --version.
func (b Info) String() string {
	return fmt.Sprintf("divvy, version %s (commit: %s)\n  build date:  %s\n  go version:  %s\n  platform:    %s",
		b.Version, b.Commit, b.Date, b.Go, b.Platform)
}

// NewMetric returns divvy_build_info.
func (b Info) NewMetric() prometheus.Collector {
	g := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "divvy_build_info",
		Help: "Always 1; the labels describe the build of divvy.",
		ConstLabels: prometheus.Labels{
			"version":   b.Version,
			"revision":  b.Commit,
			"goversion": b.Go,
			"goos":      runtime.GOOS,
			"goarch":    runtime.GOARCH,
		},
	})
	g.Set(1)
	return g
}

// BundleFields returns b by the names that a support bundle uses.
func (b Info) BundleFields() map[string]string {
	return map[string]string{
		"version": b.Version, "commit": b.Commit, "date": b.Date, "go": b.Go, "platform": b.Platform,
	}
}
