package node

import (
	"encoding/hex"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/configdiff"
	"github.com/divvy-collector/divvy/cmd/divvy/configfile"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/remotecfg"
	"github.com/divvy-collector/divvy/web"
)

// A configLoader loads the local configuration and that of the remotecfg server into the pipeline,
// and remembers the running ones. It is safe for concurrent use.
type configLoader struct {
	cfg      *Config
	path     string // of the local configuration: a file or a directory
	log      *slog.Logger
	output   *logOutput
	listener *web.Listener
	pipeline *pipeline.Pipeline
	remote   *remotecfg.Follower             // polls the remotecfg server
	onLoad   func(sources map[string][]byte) // called with each local configuration that starts to run

	status    loadStatus
	conflicts condition.Set // of the remote configuration with the local one

	mu         sync.Mutex          // guards the fields below and serialises loads
	sources    map[string][]byte   // files of the running configuration
	attempted  configfile.Snapshot // files of the latest load
	remoteText string              // from the remotecfg server; it runs unless conflicts has a condition
}

// readSnapshot reads the files of the local configuration.
func (l *configLoader) readSnapshot() configfile.Snapshot { return l.cfg.Files.ReadSnapshot(l.path) }

// lastAttempt returns the files of the latest load, which may have failed.
func (l *configLoader) lastAttempt() configfile.Snapshot {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.attempted
}

// load implements Collector.Load for the files that read returns.
func (l *configLoader) load(read func() configfile.Snapshot) (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer func() { l.status.recordLoad(time.Now(), err) }()

	l.attempted = read()
	sources, from, err := l.cfg.Files.ConvertSnapshot(l.path, l.attempted)
	if err != nil {
		l.output.flushWarnings()
		if configfile.ExtractDiagnostics(err) != nil {
			return configfile.RenderedError{Err: err, Text: l.cfg.Files.RenderErrors(nil, err)}
		}
		return err
	}
	if from != nil {
		for _, n := range from.Notes {
			l.log.Warn("the configuration was converted with a difference",
				"file", from.NameFileOf(n), "line", n.Line, "difference", n.Text)
		}
	}

	if err := l.loadWithRemote(sources); err != nil {
		err = from.MapErrorPositions(err)
		l.output.flushWarnings()
		masked := l.output.secrets.Mask([]byte(l.cfg.Files.RenderErrors(sources, err)))
		return configfile.RenderedError{Err: err, Text: string(masked) + l.cfg.Files.FormatDocHints(sources, err)}
	}

	l.sources = sources
	l.onLoad(sources)
	for _, r := range l.pipeline.ComponentsAs[component.Renewer]() {
		r.Renew()
	}

	// An http block that has not changed is not applied again, but the files that
	// it names may have: certificates are renewed in place.
	if err := l.listener.Refresh(); err != nil {
		return fmt.Errorf(
			"renew the http block's TLS; the rest was loaded, and the previous certificate stays in use: %w", err)
	}
	return nil
}

// loadedSources returns the files of the running configuration.
func (l *configLoader) loadedSources() map[string][]byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.sources)
}

// configHash returns the hash of the running configuration.
func (l *configLoader) configHash() string {
	sum := pipeline.Hash(l.loadedSources())
	return hex.EncodeToString(sum[:])
}

// describeConfig returns the hashes and load status of the running configuration.
func (l *configLoader) describeConfig() fleet.Configuration {
	out := fleet.Configuration{
		Hash:       l.configHash(),
		Changed:    l.pipeline.LastChange(),
		Files:      map[string]string{},
		Components: l.pipeline.Fingerprints(),
	}
	out.Loaded, out.Err = l.status.lastResult()

	for name, text := range l.loadedSources() {
		sum := pipeline.Hash(map[string][]byte{name: text})
		out.Files[filepath.Base(name)] = hex.EncodeToString(sum[:8])
	}
	return out
}

func (l *configLoader) readConfigText() configdiff.Block {
	return l.cfg.Files.ParseMasked(l.loadedSources(), l.output.secrets)
}

// A loadStatus records the results of configuration loads. It is safe for concurrent use.
type loadStatus struct {
	mu       sync.Mutex
	onReload func(error) // called for each load after the first successful one
	last     time.Time   // time of the last successful load; zero if there was none
	err      string      // error of the last load, on one line; "" on success
}

func (l *loadStatus) recordLoad(now time.Time, err error) {
	if err != nil {
		err = errorText(web.HidePasswords([]byte(configfile.FormatOneLine(err))))
	}

	l.mu.Lock()
	isReload := !l.last.IsZero()
	if err != nil {
		l.err = err.Error()
	} else {
		l.err = ""
		l.last = now
	}
	l.mu.Unlock()

	if isReload {
		l.onReload(err)
	}
}

// lastResult returns when the running configuration was loaded, and the error of the last load if
// it failed.
func (l *loadStatus) lastResult() (at time.Time, err string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last, l.err
}
