package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// A parts list is a software bill of materials in the form of CycloneDX 1.5.
type parts struct {
	Format     string `json:"bomFormat"`
	Spec       string `json:"specVersion"`
	Version    int    `json:"version"`
	Metadata   about  `json:"metadata"`
	Components []part `json:"components"`
}

type about struct {
	Timestamp string `json:"timestamp"`
	Component part   `json:"component"`
}

type part struct {
	Type    string `json:"type"`
	Ref     string `json:"bom-ref"`
	Name    string `json:"name"`
	Version string `json:"version"`
	PURL    string `json:"purl"`
	Hashes  []hash `json:"hashes,omitempty"`
}

type hash struct {
	Kind  string `json:"alg"`
	Value string `json:"content"`
}

// partOf returns a Go module.
func partOf(kind, module, version string) part {
	purl := "pkg:golang/" + module + "@" + strings.ReplaceAll(version, "+", "%2B")
	return part{Type: kind, Ref: purl, Name: module, Version: version, PURL: purl}
}

// writeParts writes which modules b was linked from, as b itself says.
func (r *Release) writeParts(b Binary) error {
	sum, err := sumOf(b.Path)
	if err != nil {
		return err
	}
	self := partOf("application", b.info.Main.Path, r.Version)
	self.Hashes = []hash{{"SHA-256", fmt.Sprintf("%x", sum)}}
	list := parts{
		Format:   "CycloneDX",
		Spec:     "1.5",
		Version:  1,
		Metadata: about{r.Time.Format(time.RFC3339), self},
		// The version of the standard library is that of the compiler, such as go1.26.5.
		Components: []part{partOf("library", "stdlib", strings.TrimPrefix(b.info.GoVersion, "go"))},
	}
	for _, m := range b.info.Deps {
		if m.Replace != nil {
			m = m.Replace
		}
		list.Components = append(list.Components, partOf("library", m.Path, m.Version))
	}
	text, err := json.MarshalIndent(list, "", "  ")
	if err != nil {
		return err
	}
	name := r.nameFiles(b) + ".cdx.json"
	return os.WriteFile(filepath.Join(r.Out, name), append(text, '\n'), 0o644)
}
