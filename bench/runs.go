package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// A run is one measurement with its scenario and collector. Runs are stored as JSON lines next to
// the table, so that later measurements can be added to it.
type run struct {
	Scenario  string
	Collector string
	Build     string    // of the collector: the start of its binary's SHA-256
	Size      int64     // of the binary, in bytes
	At        time.Time // start time
	Seconds   int       // duration of the measurement
	Series    int       // number of series after relabelling
	measurement
}

// runsPath returns the path of the file that stores the runs of the table p.out.
func (p plan) runsPath() string {
	return strings.TrimSuffix(p.out, filepath.Ext(p.out)) + ".jsonl"
}

// loadEarlierRuns returns the stored runs that are not superseded, if p.keepRuns is set.
func (p plan) loadEarlierRuns(list []collector) ([]run, error) {
	if !p.keepRuns {
		return nil, nil
	}
	file, err := os.Open(p.runsPath())
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("read earlier runs: %w", err)
	}
	defer file.Close()
	runs, err := decodeRuns(file)
	if err != nil {
		return nil, fmt.Errorf("read earlier runs from %s: %w", p.runsPath(), err)
	}
	return slices.DeleteFunc(runs, func(r run) bool { return p.isSuperseded(r, list) }), nil
}

// isSuperseded reports whether r is measured again now, with another build.
func (p plan) isSuperseded(r run, list []collector) bool {
	return slices.ContainsFunc(p.scenarios, func(s scenario) bool {
		return s.name == r.Scenario && slices.ContainsFunc(list, func(c collector) bool {
			return c.name == r.Collector && c.buildID != r.Build && p.shouldMeasure(s, c)
		})
	})
}

// saveResults writes the table and its runs, if an output file is set.
func (p plan) saveResults(runs []run) error {
	if p.out == "" {
		return nil
	}
	err := os.WriteFile(p.out, []byte(formatTables(runs)), 0o644)
	return errors.Join(err, os.WriteFile(p.runsPath(), encodeRuns(runs), 0o644))
}

// encodeRuns returns runs as lines of JSON.
func encodeRuns(runs []run) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	for _, r := range runs {
		if err := e.Encode(r); err != nil {
			panic("BUG: a run is not JSON: " + err.Error())
		}
	}
	return b.Bytes()
}

// decodeRuns decodes the output of encodeRuns.
func decodeRuns(r io.Reader) (runs []run, err error) {
	d := json.NewDecoder(r)
	for {
		var one run
		switch err := d.Decode(&one); {
		case errors.Is(err, io.EOF):
			return runs, nil
		case err != nil:
			return nil, err
		}
		runs = append(runs, one)
	}
}

// computeBuildID returns the first eight hex digits of a binary's SHA-256.
func computeBuildID(binary string) (string, error) {
	file, err := os.Open(binary)
	if err != nil {
		return "", err
	}
	defer file.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, file); err != nil {
		return "", fmt.Errorf("read %s: %w", binary, err)
	}
	return hex.EncodeToString(sum.Sum(nil))[:8], nil
}
