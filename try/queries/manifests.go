package queries

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// describeObject returns the kind and name of a Kubernetes object, or "".
func describeObject(node any) string {
	name := lookup[string](node, "metadata", "name")
	if name == "" {
		return ""
	}
	return fmt.Sprintf("%s %q", lookup[string](node, "kind"), name)
}

// describeRemote returns the problem of a dashboard that is not in the file.
func describeRemote(origin string) string {
	return "its content comes from " + origin + " and is not read; name Grafana's URL or the exported JSON instead"
}

// addManifest adds a Kubernetes object that contains or refers to documents, and reports whether o is one.
func (f *File) addManifest(o object, p part) bool {
	switch lookup[string](o, "kind") {
	case "ConfigMap":
		return f.addEntries(o, p, "data", "binaryData")
	case "Secret":
		p.isSecret = true
		return f.addEntries(o, p, "stringData", "data")
	case "GrafanaDashboard", "GrafanaLibraryPanel":
		if o["spec"] != nil { // owner references have a kind too
			f.addOperatorContent(o, p)
			return true
		}
	}
	return false
}

// addEntries adds the entries of a ConfigMap or Secret, and reports whether it has any.
func (f *File) addEntries(o object, p part, textField, base64Field string) (hasEntries bool) {
	for _, field := range []string{textField, base64Field} {
		entries := convertKeys(o[field])
		for _, key := range slices.Sorted(maps.Keys(entries)) {
			hasEntries = true
			if o["kind"] == "ConfigMap" {
				f.definitions = append(f.definitions, newConfigMapID(o, lookup[string](o, "metadata", "name"), key))
			}

			entry := p.embed(key, fmt.Sprintf("entry %q", key))
			if field == base64Field {
				f.addBase64(lookup[string](entries, key), entry)
			} else {
				f.addContent(fmt.Append(nil, entries[key]), entry)
			}
		}
	}
	return hasEntries
}

// newConfigMapID identifies an entry of a ConfigMap in the namespace of o.
func newConfigMapID(o object, name, key string) contentID {
	return contentID{kind: configMapEntry, namespace: lookup[string](o, "metadata", "namespace"), name: name, key: key}
}

// addOperatorContent adds a dashboard or library panel of the Grafana operator.
func (f *File) addOperatorContent(o object, p part) {
	spec := lookup[object](o, "spec")
	place := cmp.Or(describeObject(o), lookup[string](o, "kind"))
	content := p.embed("", place)
	if uid := lookup[string](spec, "uid"); uid != "" && o["kind"] == "GrafanaLibraryPanel" {
		f.definitions = append(f.definitions, contentID{kind: libraryPanel, name: uid})
		content.libraryUID = uid
	}

	// All fields count, because the versions of the operator prefer different ones.
	hasContent := false
	for _, field := range slices.Sorted(maps.Keys(spec)) {
		value := spec[field]
		if value == nil || value == "" {
			continue
		}

		switch field {
		case "json":
			f.addText(fmt.Sprint(value), content)
		case "gzipJson":
			f.addBase64(fmt.Sprint(value), content)
		case "configMapRef", "gzipConfigMapRef":
			f.addDependency(newConfigMapID(o, lookup[string](value, "name"), lookup[string](value, "key")), place)
		case "url", "grafanaCom", "oci", "jsonnet", "jsonnetLib":
			f.addMissing(place, describeRemote("the field "+field))
		default:
			continue
		}
		hasContent = true
	}

	if !hasContent {
		f.addMissing(place, describeRemote("an unknown field"))
	}
}

// addChartValues adds the dashboards that an object, the value of key, refers to if it is among the
// values of Grafana's Helm chart.
func (f *File) addChartValues(o object, key string) {
	// A dashboard that was imported from grafana.com keeps its gnetId.
	isDashboard := o["panels"] != nil || o["rows"] != nil || o["schemaVersion"] != nil
	if o["gnetId"] != nil && !isDashboard {
		f.addMissing(fmt.Sprintf("dashboard %q", key), describeRemote("grafana.com"))
	}

	switch key {
	case "dashboards":
		for _, provider := range slices.Sorted(maps.Keys(o)) {
			f.addChartDashboards(convertKeys(o[provider]))
		}
	case "dashboardsConfigMaps":
		for _, provider := range slices.Sorted(maps.Keys(o)) {
			if name := lookup[string](o, provider); name != "" {
				f.addDependency(contentID{kind: configMapEntry, name: name}, fmt.Sprintf("provider %q", provider))
			}
		}
	}
}

func (f *File) addChartDashboards(byName object) {
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		place := fmt.Sprintf("dashboard %q", name)
		if lookup[string](byName, name, "url") != "" {
			f.addMissing(place, describeRemote("a URL"))
		}
		if path := lookup[string](byName, name, "file"); path != "" {
			f.addDependency(contentID{kind: chartFile, name: path}, place)
		}
	}
}
