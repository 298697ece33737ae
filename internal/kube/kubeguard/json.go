package kubeguard

import (
	"bytes"
	"encoding/json"

	kubejson "k8s.io/apimachinery/pkg/runtime/serializer/json"
	"sigs.k8s.io/yaml"
)

// sanitizeJSON parses data only if some word in it looks like an excessive quantity.
func sanitizeJSON(data []byte, t decodeTarget) ([]byte, error) {
	if !hasExcessiveWord(data) {
		return data, nil
	}
	declared, err := kubejson.DefaultMetaFactory.Interpret(data) // also limits the depth
	if err != nil {
		return nil, err
	}
	l := t.findLayout(*declared)
	if l == nil {
		return data, nil
	}
	w := jsonWalker{json.NewDecoder(bytes.NewReader(data)), bytes.Clone(data)}
	w.decoder.UseNumber()
	return w.output, w.sanitizeValue(l)
}

// sanitizeYAML returns JSON, which is valid YAML. divvy does not request YAML, but client-go
// decodes a response by its content type.
func sanitizeYAML(data []byte, t decodeTarget) ([]byte, error) {
	data, err := yaml.YAMLToJSON(data)
	if err != nil {
		return nil, err
	}
	return sanitizeJSON(data, t)
}

// hasExcessiveWord tests each run of the characters of quantities. The parser of quantities does
// not resolve escape sequences, so they cannot hide a quantity.
func hasExcessiveWord(data []byte) bool {
	for i := 0; i < len(data); i++ {
		start := i
		for i < len(data) && isWordByte[data[i]] {
			i++
		}
		if i-start > maxExponentDigits && isExcessive(data[start:i]) {
			return true
		}
	}
	return false
}

var isWordByte = func() (table [256]bool) {
	for i := range table {
		c := byte(i)
		table[i] = isDigit(c) || isSignOrPoint(c) || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
	}
	return table
}()

// A jsonWalker reads a document and overwrites excessive quantities in a copy of it.
type jsonWalker struct {
	decoder *json.Decoder
	output  []byte
}

// sanitizeValue reads the next value, which has the layout l.
func (w jsonWalker) sanitizeValue(l *layout) error {
	if l == nil || l.isQuantity && !w.isAtArray() {
		var value json.RawMessage
		if err := w.decoder.Decode(&value); err != nil {
			return err
		}
		if l != nil && hasExcessiveWord(value) {
			end := int(w.decoder.InputOffset())
			fillBytes(w.output[end-len(value):end], ' ')
			w.output[end-1] = '0'
		}
		return nil
	}
	token, err := w.decoder.Token()
	if _, ok := token.(json.Delim); !ok {
		return err
	}
	for w.decoder.More() {
		child := l
		if token == json.Delim('{') {
			if child, err = w.readKey(l); err != nil {
				return err
			}
		}
		if err := w.sanitizeValue(child); err != nil {
			return err
		}
	}
	_, err = w.decoder.Token()
	return err
}

// isAtArray reports whether the next value is an array.
func (w jsonWalker) isAtArray() bool {
	return bytes.HasPrefix(bytes.TrimLeft(w.output[w.decoder.InputOffset():], ":, \t\r\n"), []byte("["))
}

// readKey reads a key of an object with the layout l, and returns the layout of its value.
func (w jsonWalker) readKey(l *layout) (*layout, error) {
	key, err := w.decoder.Token()
	if name, ok := key.(string); ok && l.values == nil {
		return l.byName[name], err
	}
	return l.values, err
}
