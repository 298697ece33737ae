package configfile

import (
	"encoding/json"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/base/configdiff"
	"github.com/divvy-collector/divvy/docs"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/redact"
	"github.com/divvy-collector/divvy/web"
)

// A Language has the blocks that a configuration may use in this build.
type Language struct {
	Kinds  []component.Kind
	Blocks []pipeline.Block // without any effect
}

// Describe returns the settings for evaluating a configuration in dir without running it.
func (l Language) Describe(dir string, level component.Stability) pipeline.Config {
	return pipeline.Config{Kinds: l.Kinds, Omitted: l.ListOmitted(), Blocks: l.Blocks, Level: level, Path: dir}
}

// ListOmitted returns the blocks of the standard build that this build lacks. Every build embeds the
// whole reference, in which only the pages of components have a dot in their names.
func (l Language) ListOmitted() (names []string) {
	for _, page := range docs.ListPages("reference/") {
		name := path.Base(page)
		isPresent := slices.ContainsFunc(l.Kinds, func(k component.Kind) bool { return k.Name == name })
		if !isPresent && strings.Contains(name, ".") {
			names = append(names, name)
		}
	}

	if slices.Contains(names, "remote.http") {
		names = append(names, "import.http") // see pipeline.Imports
	}
	return names
}

// listConvertible returns the component types for a conversion. It includes the omitted ones, so that a
// setting which needs one of them fails the check of the result, and is not left out with a note.
func (l Language) listConvertible() []component.Kind {
	kinds := slices.Clone(l.Kinds)
	for _, name := range l.ListOmitted() {
		kinds = append(kinds, component.Kind{Name: name, Arguments: reflect.TypeFor[struct{}]})
	}
	return kinds
}

// SecretTypes returns the argument types of all components, import blocks and configuration blocks,
// by name. They determine which parts of a configuration are masked: arguments of a secret type,
// and the whole content of any block that is not in the map.
func (l Language) SecretTypes() map[string]reflect.Type {
	types := make(map[string]reflect.Type, len(l.Kinds)+len(l.Blocks))
	for _, k := range slices.Concat(l.Kinds, pipeline.Imports(l.Kinds)) {
		types[k.Name] = k.Arguments()
	}
	for _, b := range l.Blocks {
		types[b.Name] = b.Arguments
	}
	return types
}

// ParseMasked returns the text of a configuration without its secrets.
func (l Language) ParseMasked(sources map[string][]byte, secrets *redact.Set) (text configdiff.Block) {
	encoded, _ := json.Marshal(configdiff.Parse(web.Veil(l.SecretTypes(), sources)))
	_ = json.Unmarshal(web.HidePasswords(secrets.Mask(encoded)), &text) // as a response of the API is masked
	return text
}
