package otel

import (
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/cespare/xxhash/v2"
	"go.opentelemetry.io/collector/client"
)

// Needs lists the metadata of a sender that an exporter requires, such as the tenant header. A
// Store keeps only this metadata with the data.
type Needs struct {
	Headers    []string // of the sender's request
	Attributes []string // set by the authenticator
}

// NeedsOf returns the combined Needs of extensions.
func NeedsOf(list []*Extension) (all Needs) {
	for _, e := range list {
		all.Headers, all.Attributes = append(all.Headers, e.Needs.Headers...), append(all.Attributes, e.Needs.Attributes...)
	}
	return all
}

// An origin holds the values of Needs for one request: a senderInfo in JSON, or "" if there are
// none.
type origin string

// A senderInfo is a decoded origin.
type senderInfo struct {
	Headers    map[string][]string `json:"headers,omitempty"`
	Attributes map[string]any      `json:"attributes,omitempty"`
}

// extractOrigin returns the origin of the request that ctx belongs to.
func (n Needs) extractOrigin(ctx context.Context) origin {
	if len(n.Headers)+len(n.Attributes) == 0 {
		return ""
	}
	info, s := client.FromContext(ctx), senderInfo{map[string][]string{}, map[string]any{}}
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
	return origin(text)
}

// restoreContext returns ctx with the sender's metadata from o.
func (o origin) restoreContext(ctx context.Context) context.Context {
	var s senderInfo
	if o == "" || json.Unmarshal([]byte(o), &s) != nil {
		return ctx
	}
	return client.NewContext(ctx, client.Info{Metadata: client.NewMetadata(s.Headers), Auth: s})
}

// buckets is how many backlogs the origins of one signal share. Senders choose their origins,
// so there cannot be one for each.
const buckets = 64

func (o origin) bucket() uint64 { return xxhash.Sum64String(string(o)) % buckets }

// GetAttribute implements client.AuthData.
func (s senderInfo) GetAttribute(name string) any { return s.Attributes[name] }

// GetAttributeNames implements client.AuthData.
func (s senderInfo) GetAttributeNames() []string { return slices.Sorted(maps.Keys(s.Attributes)) }
