package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// An sbom is a software bill of materials in the CycloneDX 1.5 format.
type sbom struct {
	Format     string          `json:"bomFormat"`
	Spec       string          `json:"specVersion"`
	Version    int             `json:"version"`
	Metadata   sbomMetadata    `json:"metadata"`
	Components []sbomComponent `json:"components"`
}

type sbomMetadata struct {
	Timestamp string        `json:"timestamp"`
	Component sbomComponent `json:"component"`
}

type sbomComponent struct {
	Type    string     `json:"type"`
	Ref     string     `json:"bom-ref"`
	Name    string     `json:"name"`
	Version string     `json:"version"`
	PURL    string     `json:"purl"`
	Hashes  []sbomHash `json:"hashes,omitempty"`
}

type sbomHash struct {
	Kind  string `json:"alg"`
	Value string `json:"content"`
}

// newSBOMComponent describes a Go module.
func newSBOMComponent(kind, module, version string) sbomComponent {
	purl := "pkg:golang/" + module + "@" + strings.ReplaceAll(version, "+", "%2B")
	return sbomComponent{Type: kind, Ref: purl, Name: module, Version: version, PURL: purl}
}

// writeSBOM lists the modules in the build information of b.
func (r *Release) writeSBOM(b Binary) error {
	sum, err := hashFile(b.Path)
	if err != nil {
		return err
	}
	self := newSBOMComponent("application", b.info.Main.Path, r.Version)
	self.Hashes = []sbomHash{{"SHA-256", fmt.Sprintf("%x", sum)}}
	list := sbom{
		Format:   "CycloneDX",
		Spec:     "1.5",
		Version:  1,
		Metadata: sbomMetadata{r.Time.Format(time.RFC3339), self},
		// The version of the standard library is that of the compiler, such as go1.27.5.
		Components: []sbomComponent{newSBOMComponent("library", "stdlib", strings.TrimPrefix(b.info.GoVersion, "go"))},
	}
	for _, m := range b.info.Deps {
		if m.Replace != nil {
			m = m.Replace
		}
		list.Components = append(list.Components, newSBOMComponent("library", m.Path, m.Version))
	}
	text, err := json.MarshalIndent(list, "", "  ")
	if err != nil {
		return err
	}
	name := r.nameFiles(b) + ".cdx.json"
	return os.WriteFile(filepath.Join(r.Out, name), append(text, '\n'), 0o644)
}
