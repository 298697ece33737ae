// Package kubeguard replaces excessive quantities in Kubernetes objects before client-go decodes
// them. Importing the package installs the guard.
//
// The parser of quantities computes the power of ten in 1e-999999999, which takes minutes and
// hundreds of MiB. The guard replaces such a quantity with 0. divvy reads no quantity of a
// built-in object, so the object and the rest of its list or watch remain usable.
//
// Prometheus' discovery and go-discover create their own clients and accept no transport. The
// guard therefore wraps the serializers in scheme.Codecs, which all typed clients share.
//
// Invariant: the guard changes only fields of the type resource.Quantity.
//
// Limitation: client-go's feature gate ClientsAllowCBOR, which is off by default, makes clients
// create other serializers.
package kubeguard

import (
	"bytes"
	"fmt"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
)

// The serializers are replaced during initialization, because clients read them without a lock.
func init() {
	sanitizers := map[string]sanitizer{
		runtime.ContentTypeJSON: sanitizeJSON, runtime.ContentTypeYAML: sanitizeYAML, runtime.ContentTypeProtobuf: sanitizeProtobuf,
	}
	formats := scheme.Codecs.SupportedMediaTypes() // not a copy
	for i := range formats {
		f := &formats[i]
		f.Serializer = serializer{f.Serializer, sanitizers[f.MediaType]}
		if f.MediaType == runtime.ContentTypeJSON { // a frame of a watch can name any kind
			f.StreamSerializer.Serializer = serializer{f.StreamSerializer.Serializer, sanitizeJSON}
		}
	}
}

// A sanitizer returns data, or a copy of it in which excessive quantities are 0.
type sanitizer func(data []byte, t decodeTarget) ([]byte, error)

// A serializer sanitizes its input before it decodes it.
type serializer struct {
	runtime.Serializer
	sanitize sanitizer
}

func (s serializer) Decode(data []byte, defaults *schema.GroupVersionKind, into runtime.Object) (runtime.Object, *schema.GroupVersionKind, error) {
	data, err := s.sanitize(data, decodeTarget{defaults, into})
	if err != nil {
		return nil, nil, fmt.Errorf("check quantities: %w", err)
	}
	return s.Serializer.Decode(data, defaults, into)
}

// The parser's time is superlinear in the exponent and in the length of the number before it.
const (
	maxExponentDigits = 3
	maxNumberBytes    = 1000
)

// isExcessive reports whether text is a quantity that exceeds a limit.
func isExcessive(text []byte) bool {
	n := 0
	for n < len(text) && (isDigit(text[n]) || isSignOrPoint(text[n])) {
		n++
	}
	if n > maxNumberBytes {
		return true
	}
	if n == len(text) || text[n] != 'e' && text[n] != 'E' {
		return false
	}
	exponent := bytes.TrimLeft(text[n+1:], "+-0")
	for _, c := range exponent {
		if !isDigit(c) {
			return false
		}
	}
	return len(exponent) > maxExponentDigits
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func isSignOrPoint(c byte) bool { return c == '+' || c == '-' || c == '.' }

// fillBytes sets every byte of b to c.
func fillBytes(b []byte, c byte) {
	for i := range b {
		b[i] = c
	}
}
