// Package configfile reads the files of a configuration, converts those of other collectors, and
// formats their errors without secrets.
package configfile

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"

	"github.com/spf13/pflag"
)

// A Reader reads the files of a configuration, and converts them if they have another format.
type Reader struct {
	Language
	Format    string
	Bypass    bool // use a converted configuration despite errors
	extraArgs string
	Merged    Merged
}

// RegisterFlags binds r to fs.
func (r *Reader) RegisterFlags(fs *pflag.FlagSet) {
	fs.StringVar(&r.Format, "config.format", "alloy", "format of PATH: alloy, prometheus, promtail or otelcol")
	fs.BoolVar(&r.Bypass, "config.bypass-conversion-errors", false,
		"run a converted configuration despite errors, omitting the invalid parts")
	fs.StringVar(&r.extraArgs, "config.extra-args", "",
		"ignored for the format alloy; promtail accepts -config.expand-env, which always applies")
}

// needsConversion reports whether the configuration has to be converted.
func (r *Reader) needsConversion() bool { return converters[r.Format] != nil }

// expandEnv matches the extra arguments that do not change a conversion.
var expandEnv = regexp.MustCompile(`^\s*(--?config\.expand-env(=true)?)?\s*$`)

// Validate returns an error if a flag requests an unsupported conversion.
func (r *Reader) Validate() error {
	switch {
	case r.Format != "alloy" && r.Format != "" && !r.needsConversion():
		return fmt.Errorf("--config.format=%s cannot work: "+
			"divvy reads the formats alloy, prometheus, promtail and otelcol; convert the file first", r.Format)
	case r.needsConversion() && !expandEnv.MatchString(r.extraArgs):
		return fmt.Errorf("--config.extra-args=%s cannot work: "+
			"only -config.expand-env is supported; put other settings into the file", r.extraArgs)
	}
	return nil
}

// ReadConfig returns the files of the configuration at path, and the conversion result if it is in
// another format.
func (r *Reader) ReadConfig(path string) (map[string][]byte, *Converted, error) {
	return r.ConvertSnapshot(path, r.ReadSnapshot(path))
}

// ReadSnapshot reads the files of the configuration at path, and those that are merged into it.
func (r *Reader) ReadSnapshot(path string) Snapshot {
	s := Snapshot{Files: map[string][]byte{}}
	for _, name := range r.Merged.ListNames(path) {
		files, err := r.readPart(name)
		maps.Copy(s.Files, files)
		s.Err = cmp.Or(s.Err, err)
	}
	return s
}

// readPart returns the files of one part of the configuration.
func (r *Reader) readPart(name string) (map[string][]byte, error) {
	if content, isInline := r.Merged.Inline[name]; isInline {
		return map[string][]byte{name: content}, nil
	}

	stat, err := StatSource(name)
	if err != nil {
		return nil, err
	}
	if stat.IsDir() && r.needsConversion() {
		return nil, fmt.Errorf("--config.format=%s needs a file, not a directory: %s", r.Format, filepath.Clean(name))
	}
	return ReadSources(name)
}

// ConvertSnapshot is ReadConfig for files that have been read already.
func (r *Reader) ConvertSnapshot(path string, s Snapshot) (map[string][]byte, *Converted, error) {
	if err := s.Validate(); err != nil {
		return nil, nil, err
	}
	if !r.needsConversion() {
		return s.Files, nil, nil
	}

	f, err := r.Convert(path, s.Files)
	if err != nil {
		return nil, nil, err
	}
	return map[string][]byte{path: f.Text}, f, nil
}
