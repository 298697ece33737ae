package store

import (
	"context"
	"encoding/json"
	"maps"
	"slices"

	"go.opentelemetry.io/collector/client"
)

// Needs lists the metadata of a sender that an exporter requires, such as the tenant header. A
// Store keeps only this metadata with the data.
type Needs struct {
	Headers    []string          // of the sender's request
	Attributes []string          // set by the authenticator
	Defaults   map[string]string // for the Attributes that a sender lacks
}

// An origin holds the stored metadata of a request's sender: a senderInfo in JSON, or "" if there is
// none.
type origin string

// A senderInfo is a decoded origin.
type senderInfo struct {
	Headers    map[string][]string `json:"headers,omitempty"`
	Attributes map[string]any      `json:"attributes,omitempty"`

	defaults map[string]string // of Attributes
}

// extractOrigin returns the named headers and authentication attributes of the request that ctx
// belongs to.
func extractOrigin(ctx context.Context, headers, attributes []string) origin {
	if len(headers)+len(attributes) == 0 {
		return ""
	}

	info := client.FromContext(ctx)
	s := senderInfo{Headers: map[string][]string{}, Attributes: map[string]any{}}
	for _, name := range headers {
		if values := info.Metadata.Get(name); len(values) > 0 {
			s.Headers[name] = values
		}
	}
	for _, name := range attributes {
		if info.Auth != nil {
			s.Attributes[name] = info.Auth.GetAttribute(name)
		}
	}

	if len(s.Headers)+len(s.Attributes) == 0 {
		return ""
	}
	text, _ := json.Marshal(s) // divvy's authenticators set only strings
	return origin(text)
}

// restoreContext returns ctx with the sender's metadata from o. The result always has authentication data,
// because the extension that sets headers panics without. It adds the attributes that the sender lacks, which
// can go when headerssetterextension applies default_value to from_attribute.
func (o origin) restoreContext(ctx context.Context, attributes map[string]string) context.Context {
	s := senderInfo{defaults: attributes}
	if o != "" {
		_ = json.Unmarshal([]byte(o), &s) // extractOrigin has written it
	}
	return client.NewContext(ctx, client.Info{Metadata: client.NewMetadata(s.Headers), Auth: s})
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
