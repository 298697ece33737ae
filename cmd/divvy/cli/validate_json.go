package cli

import (
	"encoding/json"
	"io"

	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/cmd/divvy/configfile"
	"github.com/divvy-collector/divvy/cmd/divvy/node"
	"github.com/divvy-collector/divvy/pipeline"
)

// A validation is the output of divvy validate --json.
type validation struct {
	Path        string       `json:"path"`
	Valid       bool         `json:"valid"`
	Diagnostics []diagnostic `json:"diagnostics"`
}

type diagnostic struct {
	Severity string `json:"severity"`
	File     string `json:"file,omitempty"`
	Line     int    `json:"line,omitempty"`
	Column   int    `json:"column,omitempty"`
	Message  string `json:"message"`
}

// validateAsJSON checks the configuration at path, and prints the result as JSON.
func validateAsJSON(path string, cfg node.Config, con console) error {
	var warnings *pipeline.Problems
	sources, from, err := cfg.Files.ReadConfig(path)
	if err == nil {
		if from != nil {
			from.WriteNotes(con.err)
		}
		warnings, err = checkSources(path, cfg, sources)
	}

	result := validation{Path: path, Valid: err == nil, Diagnostics: []diagnostic{}}
	switch {
	case err != nil && sources == nil:
		result.Diagnostics = listDiagnostics(err, "error")
	case err != nil:
		result.Diagnostics = listDiagnostics(from.MapErrorPositions(err), "error")
	case warnings != nil:
		result.Diagnostics = listDiagnostics(from.MapErrorPositions(warnings), "warning")
	}

	if err := printJSON(con.out, result); err != nil {
		return err
	}
	if !result.Valid {
		return configfile.ErrReported
	}
	return nil
}

// listDiagnostics returns the diagnostics in err, or err itself without a position.
func listDiagnostics(err error, severity string) (list []diagnostic) {
	for _, d := range configfile.ExtractDiagnostics(err) {
		one := diagnostic{severity, d.StartPos.Filename, d.StartPos.Line, d.StartPos.Column, d.Message}
		if d.Severity == diag.SeverityLevelWarn {
			one.Severity = "warning"
		}
		list = append(list, one)
	}

	if list == nil {
		return []diagnostic{{Severity: severity, Message: err.Error()}}
	}
	return list
}

func printJSON(w io.Writer, value any) error {
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	return encoder.Encode(value)
}
