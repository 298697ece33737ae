package journal

import (
	"fmt"
	"slices"
	"strings"
)

// A fieldMatch requires a field to have one of a list of values.
type fieldMatch struct {
	name   string
	values []string
}

func (m fieldMatch) hasValue(value []byte) bool {
	return slices.Contains(m.values, string(value))
}

// maxMatches bounds how many fields are matched: see converter.found.
const maxMatches = 64

// parseMatches reads FIELD=value, separated by spaces. Several values of one field are
// alternatives; an entry has to satisfy every field.
func parseMatches(text string) ([]fieldMatch, error) {
	var list []fieldMatch
	for part := range strings.FieldsSeq(text) {
		name, value, ok := strings.Cut(part, "=")
		if !ok || !isFieldName(name) {
			return nil, fmt.Errorf("matches has %q: write FIELD=value, as in _SYSTEMD_UNIT=ssh.service", part)
		}

		i := slices.IndexFunc(list, func(m fieldMatch) bool { return m.name == name })
		if i < 0 {
			i = len(list)
			list = append(list, fieldMatch{name: name})
		}
		list[i].values = append(list[i].values, value)
	}

	if len(list) > maxMatches {
		return nil, fmt.Errorf("matches name %d fields: at most %d", len(list), maxMatches)
	}
	return list, nil
}

// isFieldName reports whether a field can have that name.
func isFieldName(name string) bool {
	for _, c := range []byte(name) {
		isUpper := 'A' <= c && c <= 'Z'
		if c != '_' && !isDigit(c) && !isUpper {
			return false
		}
	}
	return name != "" && !isDigit(name[0])
}

func isDigit(c byte) bool {
	return '0' <= c && c <= '9'
}
