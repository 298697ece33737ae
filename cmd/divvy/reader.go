package main

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"

	"github.com/spf13/pflag"
)

// A configReader reads the files of a configuration, and converts them if they have another format.
type configReader struct {
	Language
	format    string
	bypass    bool // use a converted configuration despite errors
	extraArgs string
	merged    mergedConfig
}

// registerFlags binds r to fs.
func (r *configReader) registerFlags(fs *pflag.FlagSet) {
	fs.StringVar(&r.format, "config.format", "alloy", "format of PATH: alloy, prometheus, promtail or otelcol")
	fs.BoolVar(&r.bypass, "config.bypass-conversion-errors", false,
		"run a converted configuration despite errors, omitting the invalid parts")
	fs.StringVar(&r.extraArgs, "config.extra-args", "",
		"ignored for the format alloy; promtail accepts -config.expand-env, which always applies")
}

// needsConversion reports whether the configuration has to be converted.
func (r *configReader) needsConversion() bool { return converters[r.format] != nil }

// expandEnv matches the extra arguments that do not change a conversion.
var expandEnv = regexp.MustCompile(`^\s*(--?config\.expand-env(=true)?)?\s*$`)

// validate returns an error if a flag requests an unsupported conversion.
func (r *configReader) validate() error {
	switch {
	case r.format != "alloy" && r.format != "" && !r.needsConversion():
		return fmt.Errorf("--config.format=%s cannot work: "+
			"divvy reads the formats alloy, prometheus, promtail and otelcol; convert the file first", r.format)
	case r.needsConversion() && !expandEnv.MatchString(r.extraArgs):
		return fmt.Errorf("--config.extra-args=%s cannot work: "+
			"only -config.expand-env is supported; put other settings into the file", r.extraArgs)
	}
	return nil
}

// readConfig returns the files of the configuration at path, and the conversion result if it is in
// another format.
func (r *configReader) readConfig(path string) (map[string][]byte, *convertedConfig, error) {
	return r.convertSnapshot(path, r.readSnapshot(path))
}

// readSnapshot reads the files of the configuration at path, and those that are merged into it.
func (r *configReader) readSnapshot(path string) snapshot {
	s := snapshot{files: map[string][]byte{}}
	for _, name := range r.merged.listNames(path) {
		files, err := r.readPart(name)
		maps.Copy(s.files, files)
		s.err = cmp.Or(s.err, err)
	}
	return s
}

// readPart returns the files of one part of the configuration.
func (r *configReader) readPart(name string) (map[string][]byte, error) {
	if content, isInline := r.merged.inline[name]; isInline {
		return map[string][]byte{name: content}, nil
	}

	stat, err := statSource(name)
	if err != nil {
		return nil, err
	}
	if stat.IsDir() && r.needsConversion() {
		return nil, fmt.Errorf("--config.format=%s needs a file, not a directory: %s", r.format, filepath.Clean(name))
	}
	return readSources(name)
}

// convertSnapshot is readConfig for files that have been read already.
func (r *configReader) convertSnapshot(path string, s snapshot) (map[string][]byte, *convertedConfig, error) {
	if err := s.validate(); err != nil {
		return nil, nil, err
	}
	if !r.needsConversion() {
		return s.files, nil, nil
	}

	f, err := r.convert(path, s.files)
	if err != nil {
		return nil, nil, err
	}
	return map[string][]byte{path: f.Text}, f, nil
}
