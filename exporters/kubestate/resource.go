package kubestate

import (
	"errors"
	"slices"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/kube-state-metrics/v2/pkg/builder"
	generator "k8s.io/kube-state-metrics/v2/pkg/metric_generator"
)

// A resource has the selected metrics of one kind of object. It is immutable.
type resource struct {
	object   runtime.Object // an empty object of the kind
	families []generator.FamilyGenerator
	headers  []string // the HELP and TYPE lines of each family
}

// buildResources returns the selected resources that have metrics, by name. s must be valid.
func buildResources(s Settings) map[string]*resource {
	isOmitted := s.newFamilyFilter()

	resources := map[string]*resource{}
	for _, name := range s.listResources() {
		object, families := extractGenerators(s, name)
		families = slices.DeleteFunc(families, isOmitted)
		if len(families) > 0 {
			resources[name] = &resource{object, families, generator.ExtractMetricFamilyHeaders(families)}
		}
	}
	return resources
}

// extractGenerators returns the library's generators for a resource, which it exposes only to the
// function that builds its stores. Its list functions are not used, because they cannot be cancelled.
func extractGenerators(s Settings, name string) (object runtime.Object, families []generator.FamilyGenerator) {
	type listFunc = func(kubernetes.Interface, string, string) cache.ListerWatcher

	b := builder.NewBuilder()
	err := errors.Join(
		b.WithEnabledResources([]string{name}),
		b.WithAllowLabels(narrowAllowlist(s.Labels, name)),
		b.WithAllowAnnotations(narrowAllowlist(s.Annotations, name)),
	)
	if err != nil {
		panic("BUG: settings that were not validated: " + err.Error())
	}

	b.WithFamilyGeneratorFilter(generator.NewCompositeFamilyGeneratorFilter())
	b.WithGenerateStoresFunc(func(all []generator.FamilyGenerator, empty any, _ listFunc, _ bool, _ int64) []cache.Store {
		object = empty.(runtime.Object)
		families = slices.Clone(all) // some are package variables of the library
		return nil
	})

	b.BuildStores()
	for i := range families {
		addStableLabels(&families[i])
	}
	return object, families
}

// isNamespaced reports whether the objects of a resource belong to namespaces.
func isNamespaced(resource string) bool {
	switch resource {
	case "certificatesigningrequests", "clusterrolebindings", "clusterroles", "clustertrustbundles",
		"deviceclasses", "devicetaintrules", "ingressclasses", "resourceslices", "volumeattributesclasses",
		"mutatingadmissionpolicies", "mutatingadmissionpolicybindings", "mutatingwebhookconfigurations",
		"namespaces", "nodes", "persistentvolumes", "storageclasses", "volumeattachments",
		"validatingadmissionpolicies", "validatingadmissionpolicybindings", "validatingwebhookconfigurations":
		return false
	}
	return true
}
