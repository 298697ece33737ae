package watch

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func TestQuantityWithALongExponentIsRejected(t *testing.T) {
	f := func(quantity string, wantError bool) {
		t.Helper()
		for _, name := range []string{"podmonitors", "servicemonitors", "probes", "scrapeconfigs"} {
			object := map[string]any{"spec": map[string]any{"nativeHistogramMinBucketFactor": quantity}}
			read, err := listResourceTypes()[name].trim(&unstructured.Unstructured{Object: object})
			if err != nil {
				t.Fatal(err)
			}
			if err := read.(*Custom).Err; (err != nil) != wantError {
				t.Errorf("%s in %s: got %v", quantity, name, err)
			}
		}
	}
	f("1.1", false)
	f("11e-0001", false)
	f("1e-99999", true)
	f("12345678901234567890E+099999", true)
}
