package pyroscope

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/google/pprof/profile"

	"github.com/divvy-collector/divvy/base/protofield"
	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// The code in echo*.go prints summaries of profiles, for debugging a configuration.
//
// Each profile is printed as one line, with its end time, labels, size, duration and the total of
// each sample type:
//
//	2026-11-22T19:00:15Z {__name__="memory", service_name="shop"} 4096 bytes, 15s, 37 samples: alloc_objects=1200 count, alloc_space=65536 bytes
//
// Invariant: a profile is one line, without terminal control sequences.
//
// Invariant: an unparsable profile is reported in its line and is not an error.

// maxProfileBytes is the maximum size of a decompressed profile.
const maxProfileBytes = 64 << 20

// maxParsedBytes bounds the memory for a summary, which is outside the memory budget.
const maxParsedBytes = 128 << 20

// An echoSink is a profiles.Sink that prints profiles. It is safe for concurrent use.
type echoSink struct {
	mu sync.Mutex
	w  io.Writer
}

// newEchoSink returns a sink that prints to w.
func newEchoSink(w io.Writer) *echoSink { return &echoSink{w: w} }

// Append prints list. It fails only if the writer does.
func (s *echoSink) Append(_ context.Context, list []profiles.Profile) error {
	var text strings.Builder
	for _, p := range list {
		text.WriteString(live.Visible(strings.ReplaceAll(formatProfile(p), "\n", `\n`)))
		text.WriteByte('\n')
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if _, err := io.WriteString(s.w, text.String()); err != nil {
		return fmt.Errorf("print profiles: %w", err)
	}
	return nil
}

// formatProfile returns the output line for p.
func formatProfile(p profiles.Profile) string {
	at := p.At
	if at.IsZero() {
		at = time.Now()
	}
	head := fmt.Sprintf("%s %s %d bytes", at.UTC().Format(time.RFC3339), p.Labels, len(p.Raw))
	if p.Ingest != nil {
		return head + ", pushed to /ingest: format " + ingestFormat(p.Ingest)
	}

	totals, err := summariseProfile(p.Raw)
	if err != nil {
		return fmt.Sprintf("%s, not a profile: %q", head, err)
	}
	return head + ", " + totals
}

// ingestFormat returns the format parameter, which defaults to folded text.
func ingestFormat(in *profiles.Ingest) string {
	if f := in.Query.Get("format"); f != "" {
		return fmt.Sprintf("%q", f)
	}
	return "folded"
}

var errTooLarge = errors.New("too large to be printed")

// summariseProfile formats the duration, the sample count and the total of each sample type.
func summariseProfile(raw []byte) (string, error) {
	plain, err := maybeGunzip(raw)
	if err != nil {
		return "", err
	}
	if estimateParsedBytes(plain) > maxParsedBytes {
		return "", errTooLarge
	}

	p, err := profile.ParseUncompressed(plain)
	if err != nil {
		return "", err
	}
	if err := p.CheckValid(); err != nil {
		return "", err
	}

	sums := make([]int64, len(p.SampleType))
	for _, s := range p.Sample {
		for i := range sums {
			sums[i] += s.Value[i]
		}
	}

	var values []string
	for i, t := range p.SampleType {
		values = append(values, fmt.Sprintf("%s=%d %s", t.Type, sums[i], t.Unit))
	}
	duration := time.Duration(p.DurationNanos)
	return fmt.Sprintf("%s, %d samples: %s", duration, len(p.Sample), strings.Join(values, ", ")), nil
}

// estimateParsedBytes returns the most memory that package profile takes for a profile.
func estimateParsedBytes(plain []byte) int {
	const (
		numberBytes  = 16  // for a location of a sample, which may have one byte
		messageBytes = 300 // for a sample, label, location or line, which may have two
	)

	bytes := numberBytes * len(plain)
	for tag, content := range protofield.All(plain) {
		if tag == 0 {
			return messageBytes * len(plain) // the library may accept the rest
		}

		bytes += messageBytes
		if isSampleOrLocation := tag>>3 == 2 || tag>>3 == 4; !isSampleOrLocation {
			continue
		}
		for inner := range protofield.All(content) {
			switch {
			case inner == 0:
				bytes += messageBytes * len(content)
			case inner>>3 > 2 && inner&7 == protofield.Bytes:
				bytes += messageBytes
			}
		}
	}
	return bytes
}

// maybeGunzip decompresses raw if it has a gzip header.
func maybeGunzip(raw []byte) ([]byte, error) {
	if !bytes.HasPrefix(raw, []byte{0x1f, 0x8b}) {
		return raw, nil
	}

	z, err := gzip.NewReader(bytes.NewReader(raw))
	if err != nil {
		return nil, err
	}
	plain, err := io.ReadAll(io.LimitReader(z, maxProfileBytes+1))
	if err == nil && len(plain) > maxProfileBytes {
		err = errTooLarge
	}
	return plain, err
}
