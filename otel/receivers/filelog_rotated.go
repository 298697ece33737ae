package receivers

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/bmatcuk/doublestar/v4"
	"github.com/cespare/xxhash/v2"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/entry"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/fileconsumer"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/fileconsumer/attrs"
	"go.opentelemetry.io/collector/extension/xextension/storage"

	"github.com/divvy-collector/divvy/logs/tail"
)

// historyKey is the key of the rotationHistory.
const historyKey = "rotationHistory"

// filePatterns select the logs of a receiver.
type filePatterns struct{ Include, Exclude []string }

func matchesAny(patterns []string, path string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool { return doublestar.PathMatchUnvalidated(filepath.Clean(p), path) })
}

// listRotated returns the rotated files that the patterns neither include nor exclude, each with the path of its log.
func (p filePatterns) listRotated() map[string]string {
	logs := map[string]string{}
	for _, pattern := range p.Include {
		// An index or a date may precede the extension.
		if ext := filepath.Ext(pattern); !strings.ContainsAny(ext, "]}") {
			pattern = strings.TrimSuffix(pattern, ext)
		}

		paths, _ := doublestar.FilepathGlob(pattern + "[-._]*") // listUnreadable reports the errors
		for _, path := range paths {
			log, isRotated := tail.FindRotatedLog(path)
			if !isRotated || matchesAny(p.Include, path) || matchesAny(p.Exclude, path) {
				continue
			}
			if matchesAny(p.Include, log) && !matchesAny(p.Exclude, log) {
				logs[path] = log
			}
		}
	}
	return logs
}

// A rotationHistory identifies the files that were rotated before their log was selected. They are never read.
type rotationHistory struct {
	Patterns filePatterns    // of the last start
	Heads    map[uint64]bool // hashes of the first bytes
}

// rotatedFiles is the operator.Persister of the library's input. Before each poll it adds the rotated files
// to the library's patterns. The library recognises those that it has begun by their first bytes.
//
// The library has no interface for that, but it shares the slice of its patterns, and saves its offsets
// after each poll in the goroutine that polls. So the fields need no lock.
type rotatedFiles struct {
	*operatorStorage
	cfg     fileconsumer.Config
	pattern *string // the last of the library's patterns; nil: no rotated file is added
	running context.Context
	stop    context.CancelFunc

	history rotationHistory
	names   map[string]string // of the logs, by the paths and the names of their rotated files
}

// newRotatedFiles appends a pattern to c, from which the library's input must then be built. It leaves c alone
// if further files would be deleted, or would displace the included ones.
func newRotatedFiles(c *fileconsumer.Config, s *operatorStorage) *rotatedFiles {
	r := &rotatedFiles{operatorStorage: s, cfg: *c}
	r.running, r.stop = context.WithCancel(context.Background())

	if !c.DeleteAfterRead && c.MaxBatches == 0 && len(c.OrderingCriteria.SortBy) == 0 {
		c.Include = slices.Concat(c.Include, []string{"/{}"})
		r.pattern = &c.Include[len(c.Include)-1]
	}
	return r
}

// start extends the history by the logs that are newly selected, and prepares the first poll.
func (r *rotatedFiles) start(offsets []byte) error {
	r.history.Heads = map[uint64]bool{}
	_ = json.Unmarshal(r.positions.get(historyKey), &r.history) // without a history, all logs are newly selected
	followed := r.history.Patterns.listRotated()

	r.history.Patterns = filePatterns{}
	if r.pattern != nil {
		r.history.Patterns = filePatterns{r.cfg.Include, r.cfg.Exclude}
	}

	for path := range r.history.Patterns.listRotated() {
		head := r.readHead(path)

		// 0.6.0 has stored no history, but has an offset for a file that is rotated during the upgrade.
		hasOffset := bytes.Contains(offsets, head) || bytes.Contains(offsets, base64.StdEncoding.AppendEncode(nil, head))
		if followed[path] == "" && !hasOffset {
			r.history.Heads[xxhash.Sum64(head)] = true
		}
	}

	r.updatePattern()
	stored, _ := json.Marshal(r.history) // it has only strings and numbers
	return r.positions.set(historyKey, stored, r.positions.copyStored().Mirror)
}

// readHead returns the bytes by which the library identifies a file, or none if it is unreadable.
func (r *rotatedFiles) readHead(path string) []byte {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}

	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()

	head, _ := io.ReadAll(io.LimitReader(f, int64(r.cfg.FingerprintSize)))
	return head
}

var patternSyntax = regexp.MustCompile(`[\\*?\[\]{},]`)

func (r *rotatedFiles) updatePattern() {
	if r.pattern == nil {
		return
	}

	var alternatives []string
	r.names = map[string]string{}
	for path, log := range r.history.Patterns.listRotated() {
		head := r.readHead(path)
		abs, err := filepath.Abs(path)
		if err != nil || len(head) == 0 || r.history.Heads[xxhash.Sum64(head)] {
			continue
		}

		alternatives = append(alternatives, patternSyntax.ReplaceAllString(abs[1:], `[\$0]`))
		r.names[abs] = log
		r.names[filepath.Base(path)] = filepath.Base(log)
	}
	*r.pattern = "/{" + strings.Join(alternatives, ",") + "}"
}

// Batch implements operator.Persister. After a poll it waits until the next one is due, so that the names
// in the pattern are current.
func (r *rotatedFiles) Batch(ctx context.Context, ops ...*storage.Operation) error {
	err := r.operatorStorage.Batch(ctx, ops...)
	if r.pattern == nil || len(ops) == 0 || ops[0].Key != offsetsKey {
		return err
	}

	select {
	case <-time.After(r.cfg.PollInterval):
	case <-r.running.Done():
	}
	r.updatePattern()
	return err
}

// restoreName gives an entry of a rotated file the name of its log.
func (r *rotatedFiles) restoreName(e *entry.Entry) {
	for _, key := range []string{attrs.LogFileName, attrs.LogFilePath} {
		if name, _ := e.Attributes[key].(string); r.names[name] != "" {
			e.Attributes[key] = r.names[name]
		}
	}
}
