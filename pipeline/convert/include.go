package convert

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/grafana/alloy/syntax/diag"
	"go.yaml.in/yaml/v3"
)

// A File is a file that a configuration includes.
type File struct {
	Name string
	Text []byte
	Err  error // read error, if any
}

// includeFiles appends the jobs from scrape_config_files to scrape_configs.
func (p *prometheusConverter) includeFiles(from Source) error {
	jobs, err := p.readIncludedJobs(from, filepath.Dir(from.Name))
	if err != nil || len(jobs) == 0 {
		return err
	}

	list := get(p.root, "scrape_configs")
	if list == nil {
		list = &yaml.Node{Kind: yaml.SequenceNode}
		p.root.Content = append(p.root.Content, newScalar("scrape_configs", p.root), list)
	} else if list.Tag == "!!null" {
		*list = yaml.Node{Kind: yaml.SequenceNode, Line: list.Line, Column: list.Column}
	}
	list.Content = slices.Concat(list.Content, jobs)
	return nil
}

// readIncludedJobs returns the jobs from scrape_config_files, whose patterns are relative to dir.
func (p *prometheusConverter) readIncludedJobs(from Source, dir string) (jobs []*yaml.Node, err error) {
	for _, pattern := range listOf(get(p.root, "scrape_config_files")) {
		path := pattern.Value
		if path == "" || from.Files == nil {
			continue
		}
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}

		files := from.Files(path)
		if len(files) == 0 {
			p.addNote(pattern, "scrape_config_files: there is no file %s", path)
		}

		for _, f := range files {
			if f.Err != nil {
				p.addError(pattern, "cannot %v", f.Err)
				continue
			}
			more, err := p.parseIncludedJobs(f, from, pattern)
			if err != nil {
				return nil, err
			}
			jobs = append(jobs, more...)
		}
	}
	return jobs, nil
}

// parseIncludedJobs returns the jobs of a file that matches pattern.
func (p *prometheusConverter) parseIncludedJobs(
	f File, from Source, pattern *yaml.Node,
) (jobs []*yaml.Node, err error) {
	root, err := parseYAML(f.Name, f.Text)
	var syntaxErrors diag.Diagnostics
	switch {
	case errors.Is(err, errEmpty):
		return nil, nil
	case errors.As(err, &syntaxErrors):
		return nil, err
	case err != nil:
		p.addError(pattern, "%s: %v", f.Name, err)
		return nil, nil
	}

	shiftLines(root, len(p.lines.text), map[*yaml.Node]bool{})
	p.lines.addFile(sourceFile{name: f.Name, dir: from.resolveDir(f.Name), includeLine: pattern.Line}, f.Text)
	p.applyOmissions(root, from.omitted)

	for key, value := range mappingPairs(root) {
		switch {
		case key.Value != "scrape_configs":
			p.addError(key, "unknown setting %q: a file that scrape_config_files names has only scrape_configs", key.Value)
		case value.Kind == yaml.SequenceNode:
			jobs = append(jobs, value.Content...)
		case value.Tag != "!!null":
			p.addError(value, "scrape_configs must be a list")
		}
	}
	return jobs, nil
}

// shiftLines adds an offset to the line numbers of n and its descendants.
func shiftLines(n *yaml.Node, lines int, done map[*yaml.Node]bool) {
	if done[n] {
		return
	}
	done[n] = true

	n.Line += lines
	for _, inner := range n.Content {
		shiftLines(inner, lines, done)
	}
}
