package translate

import (
	"context"
	"slices"

	"github.com/prometheus-operator/prometheus-operator/pkg/assets"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
)

// A Ref is a secret or config map that an object refers to.
type Ref struct {
	Secret          bool // otherwise a config map
	Namespace, Name string
}

// A Lookup returns the content of a secret or config map. It must not block.
type Lookup func(Ref) (Content, error)

// Content is the data of a secret (Bytes) or config map (Text).
type Content struct {
	Bytes map[string][]byte
	Text  map[string]string
}

// A refStore resolves an object's references for the operator's validation and generator.
type refStore struct {
	lookup    Lookup
	requested []Ref
	builder   *assets.StoreBuilder
}

func newRefStore(lookup Lookup) *refStore {
	s := &refStore{lookup: lookup}
	s.builder = assets.NewStoreBuilder(configMapsGetter{s}, secretsGetter{s})
	return s
}

// Assets returns a store for the operator's generators that resolves references through lookup.
func Assets(lookup Lookup) *assets.StoreBuilder { return newRefStore(lookup).builder }

// get looks up r and records that it was requested.
func (s *refStore) get(r Ref) (Content, error) {
	if !slices.Contains(s.requested, r) {
		s.requested = append(s.requested, r)
	}
	return s.lookup(r)
}

// secretsGetter implements client-go's SecretsGetter on a refStore.
type secretsGetter struct{ *refStore }

// Secrets returns the secrets of a namespace.
func (s secretsGetter) Secrets(namespace string) typedcorev1.SecretInterface {
	return secretClient{store: s.refStore, namespace: namespace}
}

// A secretClient serves the secrets of one namespace. Only Get is implemented.
type secretClient struct {
	typedcorev1.SecretInterface
	store     *refStore
	namespace string
}

// Get returns one secret.
func (s secretClient) Get(_ context.Context, name string, _ metav1.GetOptions) (*corev1.Secret, error) {
	c, err := s.store.get(Ref{Secret: true, Namespace: s.namespace, Name: name})
	if err != nil {
		return nil, err
	}
	return &corev1.Secret{Namespace: s.namespace, Name: name, Data: c.Bytes}, nil
}

// configMapsGetter implements client-go's ConfigMapsGetter on a refStore.
type configMapsGetter struct{ *refStore }

// ConfigMaps returns the config maps of a namespace.
func (g configMapsGetter) ConfigMaps(namespace string) typedcorev1.ConfigMapInterface {
	return configMapClient{store: g.refStore, namespace: namespace}
}

// A configMapClient serves the config maps of one namespace. Only Get is implemented.
type configMapClient struct {
	typedcorev1.ConfigMapInterface
	store     *refStore
	namespace string
}

// Get returns one config map.
func (mc configMapClient) Get(_ context.Context, name string, _ metav1.GetOptions) (*corev1.ConfigMap, error) {
	c, err := mc.store.get(Ref{Namespace: mc.namespace, Name: name})
	if err != nil {
		return nil, err
	}
	return &corev1.ConfigMap{Namespace: mc.namespace, Name: name, Data: c.Text}, nil
}
