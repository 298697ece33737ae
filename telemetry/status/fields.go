package status

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strings"
)

// secretName matches names whose values are secret regardless of their type.
var secretName = regexp.MustCompile(`(?i)passw|secret|assertion$|token|credential|bearer|authorization|cookie|` +
	`key_pem|api[-_]?key|access[-_]?key|private[-_]?key|account[-_]?key|[-_]key$|connection_string|dsn|^body$`)

// SecretName reports whether the name of an argument, a header or the like indicates a secret
// value.
func SecretName(name string) bool {
	return secretName.MatchString(name) || secretParameter.MatchString(name)
}

// IsSecretLabel reports whether a label holds a secret, as __param_token does. Only internal labels
// can, because the others are stored with the telemetry.
func IsSecretLabel(name string) bool { return strings.HasPrefix(name, "__") && SecretName(name) }

// HideFields returns text, a body encoded by package alloyjson, with "(redacted)" in place of the
// strings in object fields with a secret name, such as an Authorization header or a target
// parameter. Arguments are unchanged, because their types mark secrets.
func HideFields(text []byte) ([]byte, error) { return hideInBody(text, hideOptions{}) }

// HideArguments is like HideFields, and also hides the arguments that may be secrets but were given
// as strings.
func HideArguments(text []byte) ([]byte, error) { return hideInBody(text, hideOptions{optional: true}) }

// hideOptions selects the values to hide in addition to fields with a secret name.
type hideOptions struct {
	all      bool
	optional bool // values of type OptionalSecret
}

func hideInBody(text []byte, h hideOptions) ([]byte, error) {
	if len(text) == 0 {
		return text, nil
	}

	in := json.NewDecoder(bytes.NewReader(text))
	in.UseNumber()
	var body any
	if err := in.Decode(&body); err != nil {
		return nil, err
	}

	if !hideFields(body, h) {
		return text, nil
	}
	return json.Marshal(body)
}

// hideFields hides strings in v, and reports whether there were any.
func hideFields(v any, h hideOptions) (found bool) {
	switch v := v.(type) {
	case []any:
		for _, item := range v {
			found = hideFields(item, h) || found
		}
	case map[string]any:
		key, _ := v["key"].(string)
		h.all = h.all || SecretName(key)

		text, isText := v["value"].(string)
		// An OptionalSecret prints its string.
		isOptionalSecret := v["type"] == "capsule" && strings.HasPrefix(text, `"`)
		hidesOptional := h.all || h.optional
		switch {
		case isText && h.all && v["type"] == "string":
			v["value"] = hidden
			found = true
		case hidesOptional && isOptionalSecret:
			v["value"] = "(secret)"
			found = true
		}

		found = hideFields(v["value"], h) || found
		found = hideFields(v["body"], h) || found
	}
	return found
}
