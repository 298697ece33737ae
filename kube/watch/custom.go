package watch

import (
	"fmt"
	"regexp"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/cache"
)

// A Custom is a cached custom resource: either the decoded object or its decoding error. Objects
// are decoded individually, so that one written for another version of its definition does not fail
// the whole list.
type Custom struct {
	metav1.ObjectMeta                // identity, versions and creation time; labels and annotations if Err is nil
	Object            runtime.Object // nil if Err is set
	Err               error
}

// newCustomTransform returns a transform that decodes a custom resource into the result of
// newObject.
func newCustomTransform(newObject func() runtime.Object) cache.TransformFunc {
	return func(obj any) (any, error) {
		u, ok := obj.(*unstructured.Unstructured)
		if !ok {
			return obj, nil // already decoded, or a tombstone
		}

		out := &Custom{
			Namespace:         u.GetNamespace(),
			Name:              u.GetName(),
			UID:               u.GetUID(),
			ResourceVersion:   u.GetResourceVersion(),
			Generation:        u.GetGeneration(),
			CreationTimestamp: u.GetCreationTimestamp(),
		}
		unstructured.RemoveNestedField(u.Object, "status")
		unstructured.RemoveNestedField(u.Object, "metadata", "managedFields")

		out.Err = checkQuantity(u)
		if out.Err != nil {
			return out, nil
		}

		decoded := newObject()
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, decoded); err != nil {
			out.Err = fmt.Errorf("read object: %w", err)
			return out, nil
		}
		if _, err := trimMeta(decoded); err != nil {
			return nil, err
		}

		if m, ok := decoded.(metav1.Object); ok { // the maps are shared, not copied
			out.Labels = m.GetLabels()
			out.Annotations = m.GetAnnotations()
		}
		out.Object = decoded
		return out, nil
	}
}

// longExponent matches a quantity whose exponent has more than three significant digits.
var longExponent = regexp.MustCompile(`[eE][-+]?0*[1-9][0-9]{3}`)

// checkQuantity checks the only quantity in the custom resources. The API server accepts
// 1e-999999999 there, and the parser of quantities computes that power of ten.
func checkQuantity(u *unstructured.Unstructured) error {
	const field = "nativeHistogramMinBucketFactor"
	if text, _, _ := unstructured.NestedString(u.Object, "spec", field); longExponent.MatchString(text) {
		return fmt.Errorf("read object: the exponent of %s %.40q is out of range", field, text)
	}
	return nil
}
