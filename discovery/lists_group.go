package discovery

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery/targetgroup"
)

// parseGroup returns a group of a target list, or nil, and a reason for each skipped part.
func parseGroup(item rawValue) (_ *targetgroup.Group, reasons []string) {
	addresses, labels, reason := decodeGroup(item)
	if reason != "" {
		return nil, []string{reason}
	}

	g := &targetgroup.Group{Labels: model.LabelSet{}}
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		if labels[name] != notScalar {
			g.Labels[model.LabelName(name)] = model.LabelValue(labels[name])
			continue
		}

		// Without a label such as __tenant_id__ or __param_target, data would go to or come from the wrong place.
		reason := fmt.Sprintf("has a list or an object as the label %q", name)
		if strings.HasPrefix(name, model.ReservedLabelPrefix) && !strings.HasPrefix(name, model.MetaLabelPrefix) {
			return nil, []string{reason}
		}
		reasons = append(reasons, reason)
	}

	if _, ok := g.Labels[""]; ok {
		delete(g.Labels, "")
		reasons = append(reasons, "has a label without a name")
	}

	for i, address := range addresses {
		if address == notScalar {
			reasons = append(reasons, fmt.Sprintf("has a list or an object as target %d", i+1))
			continue
		}
		g.Targets = append(g.Targets, model.LabelSet{model.AddressLabel: model.LabelValue(strings.TrimSpace(string(address)))})
	}
	return g, reasons
}

// decodeGroup returns the fields of a group, or the reason why it has no clear meaning.
func decodeGroup(item rawValue) (addresses []scalar, labels map[string]scalar, reason string) {
	var fields map[string]rawValue
	if item.decode(&fields) != nil {
		return nil, nil, "is not an object with the keys targets and labels, each once"
	}
	if fields == nil {
		return nil, nil, "is null"
	}

	for _, key := range slices.Sorted(maps.Keys(fields)) {
		switch strings.ToLower(key) {
		case "targets":
			if fields[key].decode(&addresses) != nil { // a single target
				addresses = []scalar{notScalar}
				_ = fields[key].decode(&addresses[0]) // a scalar accepts every value
			}
		case "labels":
			if fields[key].decode(&labels) != nil && !fields[key].isEmptyList() { // PHP encodes an empty map as []
				return nil, nil, "has labels that are not an object with each name once"
			}
		default:
			return nil, nil, fmt.Sprintf("has the unknown key %q", key)
		}
	}
	return addresses, labels, ""
}

// A rawValue is a value of JSON or YAML that is decoded later, so that its errors affect no other value.
type rawValue struct{ unmarshal func(any) error }

// decode leaves to unchanged if the value is null.
func (v rawValue) decode(to any) error {
	if v.unmarshal == nil {
		return nil
	}
	return v.unmarshal(to)
}

func (v rawValue) isEmptyList() bool {
	var list []rawValue
	return v.decode(&list) == nil && len(list) == 0
}

// UnmarshalYAML implements yaml.Unmarshaler.
func (v *rawValue) UnmarshalYAML(unmarshal func(any) error) error {
	v.unmarshal = unmarshal
	return nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (v *rawValue) UnmarshalJSON(text []byte) error {
	text = bytes.Clone(text)
	v.unmarshal = func(to any) error { return json.Unmarshal(text, to) }
	return nil
}

// A scalar is a string, or a number, boolean or date as it is written.
type scalar string

// notScalar stands for a list or an object. It is not UTF-8, so it equals no text of a list.
const notScalar scalar = "\xff"

// UnmarshalYAML implements yaml.Unmarshaler.
func (s *scalar) UnmarshalYAML(unmarshal func(any) error) error {
	if unmarshal((*string)(s)) != nil {
		*s = notScalar
	}
	return nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *scalar) UnmarshalJSON(text []byte) error {
	switch text[0] {
	case '"', 'n': // a string or null
		return json.Unmarshal(text, (*string)(s))
	case '[', '{':
		*s = notScalar
	default:
		*s = scalar(text)
	}
	return nil
}
