package faro

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/go-sourcemap/sourcemap"
	"golang.org/x/sync/singleflight"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/supervise"
)

// The code in sourcemaps*.go resolves the stack traces of minified JavaScript.
//
// The URL of a script and its release come from any browser, so they are not trusted.
//
// Invariant: a file is read only below a configured location.
// Invariant: any other download, including its redirects, goes to an allowed origin, and never to
// the metadata service of a cloud.
// Invariant: a download goes to a public address, unless the configuration names its host.

// A Frame is a call in a stack trace, as Faro encodes it.
type Frame struct {
	Function, Module, Filename string
	Line                       int `json:"lineno"`
	Column                     int `json:"colno"`
}

// SourceMapConfig configures SourceMaps. Metrics is required.
type SourceMapConfig struct {
	Locations []SourceMapLocation
	Origins   []string      // from which scripts and their maps are downloaded; * matches any text
	Timeout   time.Duration // of one download; 0: only resolveTimeout applies
	TTL       time.Duration // idle time after which a map is reloaded; 0: never
	ErrorTTL  time.Duration // time after which a missing map is retried; 0: never

	Metrics *SourceMapMetrics
	Memory  *memory.Account
	Ledger  *accounting.Ledger // records load errors
}

const (
	maxFileBytes   = 32 << 20 // of a script or a map
	maxCacheBytes  = 512 << 20
	maxCacheMaps   = 4000
	maxNameBytes   = 2048 // of a URL with its release, and of the names in a resolved frame
	maxScripts     = 50   // in one call of ResolveStacks
	maxFrames      = 5000 // in one call of ResolveStacks
	resolveTimeout = 10 * time.Second
	transientTTL   = 10 * time.Second // of a timeout, a network error or a lack of memory
	mappingBytes   = 48               // of a parsed segment, with the growth of its slice
)

// SourceMaps loads and caches source maps. It is safe for concurrent use.
type SourceMaps struct {
	cfg     SourceMapConfig
	loading singleflight.Group

	mu   sync.Mutex
	maps *cache.Cache[string, *cacheEntry]
}

type cacheEntry struct {
	consumer *sourcemap.Consumer // nil: the script has no usable map
	since    time.Time           // of the last use of a map, or of the failure
	ttl      time.Duration
}

func (e *cacheEntry) isExpired() bool { return e.ttl > 0 && time.Since(e.since) > e.ttl }

// NewSourceMaps returns empty SourceMaps.
func NewSourceMaps(cfg SourceMapConfig) *SourceMaps {
	cacheBytes := int(min(maxCacheBytes, cfg.Memory.Limit()/4))
	s := &SourceMaps{cfg: cfg, maps: cache.New[string, *cacheEntry](maxCacheMaps, cacheBytes)}

	// Without a TTL, maps stay until the cache is full: the server may no longer have those of old releases.
	if cfg.TTL > 0 {
		s.maps.WithExpiry(max(cache.Period, cfg.TTL, cfg.ErrorTTL), &s.mu)
		s.maps.AfterExpiry = func() { cfg.Metrics.cached.Set(float64(s.maps.Len())) }
	}
	return s
}

// ResolveStacks replaces frames in minified scripts with their positions in the sources. A frame
// without a map stays as it is.
func (s *SourceMaps) ResolveStacks(ctx context.Context, release string, stacks [][]Frame) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()

	found := map[string]*sourcemap.Consumer{}
	frames := 0
	for _, stack := range stacks {
		for i, f := range stack {
			consumer, ok := found[f.Filename]
			if !ok && len(found) < maxScripts && len(f.Filename)+len(release) <= maxNameBytes {
				consumer = s.findMap(ctx, f.Filename, release)
				found[f.Filename] = consumer
			}

			frames++
			if consumer != nil && frames <= maxFrames {
				stack[i] = resolveFrame(consumer, f)
			}
		}
	}
}

func resolveFrame(consumer *sourcemap.Consumer, f Frame) Frame {
	_ = supervise.Catch(func() error { // the library does not check the indexes in a map
		file, name, line, column, ok := consumer.Source(f.Line, f.Column)
		if ok && len(file)+len(name) <= maxNameBytes {
			f = Frame{Function: cmp.Or(name, "?"), Filename: file, Line: line, Column: column}
		}
		return nil
	})
	return f
}

// findMap returns the map of a script, or nil. Concurrent calls share one download.
func (s *SourceMaps) findMap(ctx context.Context, script, release string) *sourcemap.Consumer {
	key := script + "\x00" + release
	result, _, _ := s.loading.Do(key, func() (any, error) {
		if consumer, ok := s.findCached(key); ok {
			return consumer, nil
		}

		e, size := s.loadEntry(ctx, script, release)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.maps.Put(key, e, size+len(key))
		s.cfg.Metrics.cached.Set(float64(s.maps.Len()))
		return e.consumer, nil
	})
	return result.(*sourcemap.Consumer)
}

func (s *SourceMaps) findCached(key string) (*sourcemap.Consumer, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	e, ok := s.maps.Get(key)
	if !ok || e.isExpired() {
		return nil, false
	}

	if e.consumer != nil {
		e.since = time.Now()
	}
	return e.consumer, true
}

// loadEntry returns the entry for a script, and its size in memory.
func (s *SourceMaps) loadEntry(ctx context.Context, script, release string) (e *cacheEntry, size int) {
	reserved := s.cfg.Memory.ReserveForScrape() // a failure does not reject the request
	defer reserved.Release()

	e = &cacheEntry{since: time.Now(), ttl: s.cfg.TTL}
	content, base, err := loader{&s.cfg, &reserved}.loadMap(ctx, script, release)
	if err == nil && content != nil {
		e.consumer, size, err = parseMap(content, base, &reserved)
	}

	if err != nil {
		s.cfg.Ledger.Add(accounting.Entry{
			Step:    "source maps",
			Unit:    accounting.Items,
			Errors:  1,
			Failure: accounting.Failure{Error: err.Error(), Example: trimQuery(script)},
		})
	}

	if _, isNetwork := errors.AsType[net.Error](err); isNetwork || memory.IsExhausted(err) {
		e.ttl = transientTTL
	} else if e.consumer == nil {
		e.ttl = s.cfg.ErrorTTL
	}
	return e, size
}

// parseMap returns a map whose sources are resolved against the URL base, and its size in memory.
func parseMap(
	content []byte, base string, reserved *memory.Reservation,
) (consumer *sourcemap.Consumer, size int, err error) {
	size, err = estimateMap(content, len(base))
	if err == nil {
		err = reserved.Grow(size)
	}
	if err == nil {
		err = supervise.Catch(func() (err error) {
			consumer, err = sourcemap.Parse(base, content)
			return err
		})
	}
	if err != nil {
		return nil, 0, fmt.Errorf("parse source map: %w", err)
	}
	return consumer, size, nil
}

// estimateMap returns the memory of a parsed map, in which each source repeats its root.
func estimateMap(content []byte, baseBytes int) (int, error) {
	type sources struct {
		SourceRoot string
		Sources    []ignoredValue
	}
	var m struct {
		sources
		Sections []struct{ Map sources }
	}

	size := len(content) + mappingBytes*(bytes.Count(content, []byte(","))+bytes.Count(content, []byte(";")))
	if size <= maxCacheBytes/2 {
		if err := json.Unmarshal(content, &m); err != nil {
			return 0, err
		}
	}

	for _, s := range append(m.Sections, struct{ Map sources }{m.sources}) {
		size += len(s.Map.Sources) * (len(s.Map.SourceRoot) + baseBytes)
	}
	if size > maxCacheBytes/2 {
		return 0, fmt.Errorf("it would need %d MiB of memory", size>>20)
	}
	return size, nil
}

// ignoredValue is a JSON value that is only counted.
type ignoredValue struct{}

func (*ignoredValue) UnmarshalJSON([]byte) error { return nil }
