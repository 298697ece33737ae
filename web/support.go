package web

import (
	"archive/zip"
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"runtime"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/telemetry/redact"
)

// BundleConfig provides the content of a support bundle. Values are passed unredacted; secrets are
// removed when a bundle is created.
type BundleConfig struct {
	Refused  bool                           // /-/support responds with 403
	Build    map[string]string              // build information
	Flags    []string                       // name=value of every flag
	Types    func() map[string]reflect.Type // argument types of components and blocks by name, for finding secrets
	Sources  func() map[string][]byte       // the most recently loaded configuration files
	TeeLog   func(io.Writer) (stop func())
	Duration time.Duration // recording time if the request sets none; 0: 30 s
}

const maxBundleDuration = 30 * time.Second

// A bundleHandler creates support bundles, one at a time. A bundle is a zip file with data for
// troubleshooting:
//
//	divvy-support-bundle/
//	  divvy-metadata.yaml                    build information, creation time
//	  divvy-components.json                  every component, its arguments and health
//	  divvy-peers.json                       the nodes of the cluster
//	  divvy-metrics-sample-{start,end}.txt   for computing rates
//	  divvy-runtime-flags.txt
//	  divvy-environment.txt                  all names, but only harmless values
//	  divvy-logs.txt                         logs of the recording, including debug
//	  pprof/…                                CPU during the recording; others at its end
//	  sources/…                              the configuration
//
// Invariant: every file except the profiles is redacted.
type bundleHandler struct {
	BundleConfig
	metrics    prometheus.Gatherer
	components func() ([]byte, error)
	peers      func() ([]byte, error)
	secrets    *redact.Set
	busy       sync.Mutex
}

func newBundleHandler(cfg Config) *bundleHandler {
	return &bundleHandler{
		BundleConfig: cfg.Bundle,
		metrics:      cfg.Gatherer,
		secrets:      cfg.Secrets,
		components:   func() ([]byte, error) { return componentsJSON(cfg.Pipeline) },
		peers:        func() ([]byte, error) { return peersJSON(cfg) },
	}
}

// serve responds to /-/support?duration=N with a zip file after N seconds.
func (b *bundleHandler) serve(w http.ResponseWriter, r *http.Request) {
	if b.Refused {
		http.Error(w, "support bundles are disabled by --server.http.disable-support-bundle", http.StatusForbidden)
		return
	}

	d := b.Duration
	if d == 0 {
		d = maxBundleDuration
	}
	if text := r.FormValue("duration"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 || n > int(maxBundleDuration/time.Second) {
			http.Error(w, fmt.Sprintf("duration %q is not a number of seconds from 1 to 30", text), http.StatusBadRequest)
			return
		}
		d = time.Duration(n) * time.Second
	}

	if !b.busy.TryLock() {
		http.Error(w, "another support bundle is being made; try again in 30 seconds", http.StatusTooManyRequests)
		return
	}
	defer b.busy.Unlock()

	// Collect all files before sending the first byte, so that a slow client does not prolong the
	// recording.
	files := b.collectFiles(r.Context(), d)
	for i, f := range files {
		if !strings.HasSuffix(f.name, ".pprof") {
			files[i].text = b.secrets.Mask(f.text)
		}
	}

	w.Header().Set("Content-Type", "application/zip")
	w.Header().Set("Content-Disposition", `attachment; filename="divvy-support-bundle.zip"`)
	// A write error means that the client has disconnected.
	_ = writeZip(w, files)
}

// A bundleFile is one file of a bundle.
type bundleFile struct {
	name string
	text []byte
}

// collectFiles records for d and returns the files of the bundle. If a part fails, its file
// contains the error, because a partial bundle is still useful.
func (b *bundleHandler) collectFiles(ctx context.Context, d time.Duration) []bundleFile {
	var logs, cpu lockedBuffer
	stopTee := b.TeeLog(&logs)
	start := b.metricsText()
	cpuErr := pprof.StartCPUProfile(&cpu)

	backoff.Sleep(ctx, d)
	if cpuErr == nil {
		pprof.StopCPUProfile()
	} else {
		fmt.Fprintln(&cpu, "no CPU profile:", cpuErr)
	}
	stopTee()

	files := []bundleFile{
		{"divvy-metadata.yaml", b.metadataText(d)},
		{"divvy-components.json", textOrError(b.components)},
		{"divvy-peers.json", textOrError(b.peers)},
		{"divvy-metrics-sample-start.txt", start},
		{"divvy-metrics-sample-end.txt", b.metricsText()},
		{"divvy-runtime-flags.txt", redactFlags(b.Flags)},
		{"divvy-environment.txt", redactEnvironment(os.Environ())},
		{"divvy-logs.txt", HidePasswords(logs.Bytes())},
		{"pprof/cpu.pprof", cpu.Bytes()},
	}
	for _, profile := range []string{"heap", "goroutine", "mutex", "block"} {
		files = append(files, bundleFile{"pprof/" + profile + ".pprof", profileText(profile)})
	}

	return append(files, b.sourceFiles()...)
}

// sourceFiles returns the configuration files, without secrets.
func (b *bundleHandler) sourceFiles() []bundleFile {
	var files []bundleFile
	redactor := sourceRedactor{types: b.Types()}
	for name, text := range b.Sources() {
		files = append(files, bundleFile{"sources/" + filepath.Base(name), redactor.redactFile(name, text)})
	}

	slices.SortFunc(files, func(x, y bundleFile) int { return bytes.Compare([]byte(x.name), []byte(y.name)) })
	return files
}

// metadataText returns the build information and the details of the recording as YAML.
func (b *bundleHandler) metadataText(d time.Duration) []byte {
	var out bytes.Buffer
	for _, key := range slices.Sorted(maps.Keys(b.Build)) {
		fmt.Fprintf(&out, "%s: %q\n", key, b.Build[key])
	}
	fmt.Fprintf(&out, "created: %q\nseconds: %g\ncpus: %d\ngomaxprocs: %d\n",
		time.Now().UTC().Format(time.RFC3339), d.Seconds(), runtime.NumCPU(), runtime.GOMAXPROCS(0))
	return out.Bytes()
}

// metricsText returns the collector's own metrics as text.
func (b *bundleHandler) metricsText() []byte {
	families, err := b.metrics.Gather()
	var out bytes.Buffer
	if err != nil {
		fmt.Fprintf(&out, "# gathering was incomplete: %s\n", err)
	}

	enc := expfmt.NewEncoder(&out, expfmt.NewFormat(expfmt.TypeTextPlain))
	for _, family := range families {
		if err := enc.Encode(family); err != nil {
			fmt.Fprintf(&out, "# %s: %s\n", family.GetName(), err)
		}
	}
	return HidePasswords(out.Bytes())
}

// textOrError returns the output of produce with URL passwords hidden, or its error.
func textOrError(produce func() ([]byte, error)) []byte {
	text, err := produce()
	if err != nil {
		return []byte(err.Error() + "\n")
	}
	return HidePasswords(text)
}

// profileText returns one of the runtime's profiles.
func profileText(name string) []byte {
	var out bytes.Buffer
	if err := pprof.Lookup(name).WriteTo(&out, 0); err != nil {
		return []byte(err.Error() + "\n")
	}
	return out.Bytes()
}

// writeZip writes files under one directory.
func writeZip(w io.Writer, files []bundleFile) error {
	z := zip.NewWriter(w)
	for _, f := range files {
		part, err := z.Create(path.Join("divvy-support-bundle", f.name))
		if err != nil {
			return fmt.Errorf("write support bundle: %w", err)
		}
		if _, err := part.Write(f.text); err != nil {
			return fmt.Errorf("write support bundle: %w", err)
		}
	}
	return z.Close()
}

// A lockedBuffer is a buffer that is safe for concurrent use.
type lockedBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

// Write appends p.
func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

// Bytes returns a copy of the contents.
func (b *lockedBuffer) Bytes() []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	return bytes.Clone(b.buf.Bytes())
}
