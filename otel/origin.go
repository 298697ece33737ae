package otel

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/client"
	"google.golang.org/protobuf/encoding/protowire"
)

// Needs lists the metadata of a sender that exporters require, such as the tenant header. Components
// that hold data keep only this metadata with it.
type Needs struct {
	Headers    []string          // of the sender's request
	Attributes []string          // set by the authenticator
	Defaults   map[string]string // for the Attributes that a sender lacks
}

// An Origin holds the needed metadata of a request's sender, and so identifies its tenant. It is a
// senderInfo in JSON, or "" if there is none. It is stored on disk, and may contain secrets.
type Origin string

// A senderInfo is a decoded Origin.
type senderInfo struct {
	Headers    map[string][]string `json:"headers,omitempty"`
	Attributes map[string]any      `json:"attributes,omitempty"`

	defaults map[string]string // of Attributes
}

// ExtractOrigin returns the needed headers and authentication attributes of the request that ctx
// belongs to.
func (n Needs) ExtractOrigin(ctx context.Context) Origin {
	if len(n.Headers)+len(n.Attributes) == 0 {
		return ""
	}

	info := client.FromContext(ctx)
	s := senderInfo{Headers: map[string][]string{}, Attributes: map[string]any{}}
	for _, name := range n.Headers {
		if values := info.Metadata.Get(name); len(values) > 0 {
			s.Headers[name] = values
		}
	}
	for _, name := range n.Attributes {
		if info.Auth != nil {
			s.Attributes[name] = info.Auth.GetAttribute(name)
		}
	}

	if len(s.Headers)+len(s.Attributes) == 0 {
		return ""
	}
	text, _ := json.Marshal(s) // divvy's authenticators set only strings
	return Origin(text)
}

// Restore returns ctx with the sender's metadata, from which the same Needs extract o again.
func (o Origin) Restore(ctx context.Context) context.Context {
	if o == "" {
		return ctx
	}

	s := o.decode()
	info := client.Info{Metadata: client.NewMetadata(s.Headers)}
	if len(s.Attributes) > 0 {
		info.Auth = s
	}
	return client.NewContext(ctx, info)
}

// RestoreForExporter is like Restore. The result always has authentication data,
// because the extension that sets headers panics without. It adds the attributes that the sender lacks, which
// can go when headerssetterextension applies default_value to from_attribute.
func (o Origin) RestoreForExporter(ctx context.Context, attributes map[string]string) context.Context {
	s := o.decode()
	s.defaults = attributes
	return client.NewContext(ctx, client.Info{Metadata: client.NewMetadata(s.Headers), Auth: s})
}

// tenantKey matches the headers and attributes whose values name a tenant, and are no secrets.
var tenantKey = regexp.MustCompile(`(?i)(org|tenant|account|project)[-_.]?(id|name)?$`)

// NameTenant returns a name that may be shown to users: the value of a header or attribute such as
// X-Scope-OrgID, or else a hash. It is empty for the empty Origin.
func (o Origin) NameTenant() string {
	if o == "" {
		return ""
	}

	s := o.decode()
	for _, key := range slices.Sorted(maps.Keys(s.Headers)) {
		if tenantKey.MatchString(key) {
			return strings.Join(s.Headers[key], ",")
		}
	}
	for _, key := range s.GetAttributeNames() {
		if name, _ := s.Attributes[key].(string); name != "" && tenantKey.MatchString(key) {
			return name
		}
	}
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(o)))
}

func (o Origin) decode() (s senderInfo) {
	if o != "" {
		_ = json.Unmarshal([]byte(o), &s) // ExtractOrigin has written it
	}
	return s
}

// originField is the number of a protobuf field that OTLP does not have, and that its decoders skip.
const originField = 1001

// Prepend returns message with o in front of it, or unchanged if o is empty:
//
//	| tag of field 1001 | length uvarint | origin | message |
func (o Origin) Prepend(message []byte) []byte {
	if o == "" {
		return message
	}

	tag := protowire.AppendTag(nil, originField, protowire.BytesType)
	return append(protowire.AppendString(tag, string(o)), message...)
}

// CutOrigin is the inverse of Prepend. It returns a message with a truncated origin unchanged.
func CutOrigin(message []byte) (o Origin, rest []byte) {
	field, kind, tagBytes := protowire.ConsumeTag(message)
	if field != originField || kind != protowire.BytesType {
		return "", message
	}

	text, n := protowire.ConsumeString(message[tagBytes:])
	if n < 0 {
		return "", message
	}
	return Origin(text), message[tagBytes+n:]
}

// GetAttribute implements client.AuthData.
func (s senderInfo) GetAttribute(name string) any {
	value := s.Attributes[name]
	isMissing := value == nil || value == ""
	if fallback, ok := s.defaults[name]; ok && isMissing {
		return fallback
	}
	return value
}

// GetAttributeNames implements client.AuthData.
func (s senderInfo) GetAttributeNames() []string { return slices.Sorted(maps.Keys(s.Attributes)) }
