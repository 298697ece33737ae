package kubeguard

import (
	"bytes"
	"net/http"
	"reflect"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/internal/testkit/fuzztest"
)

// fillValue gives every slice and map one element, and sets every string and quantity.
// It returns the number of quantities.
func fillValue(v reflect.Value, text string, quantity resource.Quantity) (n int) {
	switch t := v.Type(); {
	case !v.CanSet() || t == reflect.TypeFor[metav1.FieldsV1]() || t == reflect.TypeFor[runtime.RawExtension]():
	case t == reflect.TypeOf(quantity):
		v.Set(reflect.ValueOf(quantity))
		return 1
	case t.Kind() == reflect.String:
		v.SetString(text)
	case t.Kind() == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		return fillValue(v.Elem(), text, quantity)
	case t.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(t, 1, 1))
		return fillValue(v.Index(0), text, quantity)
	case t.Kind() == reflect.Map:
		element := reflect.New(t.Elem()).Elem()
		n = fillValue(element, text, quantity)
		v.Set(reflect.MakeMap(t))
		v.SetMapIndex(reflect.ValueOf(text).Convert(t.Key()), element)
	case t.Kind() == reflect.Struct:
		for _, field := range v.Fields() {
			n += fillValue(field, text, quantity)
		}
	}
	return n
}

func TestEveryQuantityOfEveryKindIsReplacedAndNoOtherField(t *testing.T) {
	const excessive = "1e1002" // cheap to parse, so that a failure does not take minutes
	total := 0
	for name, typ := range scheme.Scheme.AllKnownTypes() {
		encode := func(s runtime.Serializer, quantity string) ([]byte, int) {
			v := reflect.New(typ)
			n := fillValue(v.Elem(), excessive, resource.MustParse(quantity))
			if n == 0 {
				return nil, 0
			}
			object := v.Interface().(runtime.Object)
			object.GetObjectKind().SetGroupVersionKind(name)
			return []byte(runtime.EncodeOrDie(s, object)), n
		}
		for _, format := range scheme.Codecs.SupportedMediaTypes() {
			s := format.Serializer
			input, n := encode(s, excessive)
			total += n
			if n == 0 {
				continue
			}
			original := bytes.Clone(input)
			got, err := runtime.Decode(s, input)
			if err != nil {
				t.Fatalf("%s as %s: %v", name, format.MediaType, err)
			}
			zero, _ := encode(s, "0")
			want, err := runtime.Decode(s.(serializer).Serializer, zero)
			if err != nil || runtime.EncodeOrDie(s, got) != runtime.EncodeOrDie(s, want) || !bytes.Equal(input, original) {
				t.Errorf("%s as %s: the result differs from the object with zeros, or the input has changed (%v)", name, format.MediaType, err)
			}
		}
	}
	if total < 1000 {
		t.Errorf("only %d quantities were tested", total)
	}
}

func TestClientListsPodsBesideAnExcessiveQuantity(t *testing.T) {
	f := func(quantity, want string) {
		t.Helper()
		// The list declares no kind, and the key has an escape sequence.
		body := `{"items":[{"spec":{"volumes":[{"emptyDir":{"size\u004cimit": ` + quantity + ` }}]}},{"metadata":{"name":"1e-999999999"}}]}`
		client, err := kubernetes.NewForConfig(&rest.Config{
			Host: "http://127.0.0.1", Transport: fuzztest.Response{Status: http.StatusOK, ContentType: runtime.ContentTypeJSON, Body: []byte(body)},
		})
		if err != nil {
			t.Fatal(err)
		}
		list, err := client.CoreV1().Pods("").List(t.Context(), metav1.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if got := list.Items[0].Spec.Volumes[0].EmptyDir.SizeLimit.String(); got != want || list.Items[1].Name != "1e-999999999" {
			t.Errorf("%.20s: got %.20s and the pod %s; want %s", quantity, got, list.Items[1].Name, want)
		}
	}
	f(`"1Gi"`, "1Gi")
	f(`"1e999"`, "1e999")
	f(`"1e+00003"`, "1e+00003")
	f(`"1e-1000"`, "0")
	f(`"1e-999999999"`, "0")
	f(`-1.5E-999999999`, "0")
	f("\"\u00a0 1e-0999999999 \"", "0")
	f(`"12345678901234567890e999999999"`, "0")
	f(`"`+strings.Repeat("7", 1<<20)+`Ki"`, "0")
}

func TestMapEntryWithWrongWireTypeIsRejected(t *testing.T) {
	field := func(tag, value string) string { return tag + string([]byte{byte(len(value))}) + value }
	// The value of the entry has the wire type of a number.
	entry := field("\x10", field("\x0a", "1e1002"))
	node := field("\x1a", field("\x0a", entry)) // status.capacity
	format, _ := runtime.SerializerInfoForMediaType(scheme.Codecs.SupportedMediaTypes(), runtime.ContentTypeProtobuf)
	if _, _, err := format.Serializer.Decode([]byte("k8s\x00"+field("\x12", node)), nil, &corev1.Node{}); err == nil {
		t.Error("the node was decoded")
	}
}

func BenchmarkDecodePod(b *testing.B) {
	pod := &corev1.Pod{}
	fillValue(reflect.ValueOf(pod).Elem(), "web-5d8e7c9b4-x2v7q", resource.MustParse("100Mi"))
	pod.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"}
	for _, format := range scheme.Codecs.SupportedMediaTypes() {
		data := []byte(runtime.EncodeOrDie(format.Serializer, pod))
		for name, s := range map[string]runtime.Decoder{"guarded": format.Serializer, "plain": format.Serializer.(serializer).Serializer} {
			b.Run(format.MediaTypeSubType+"/"+name, func(b *testing.B) {
				for b.Loop() {
					if _, err := runtime.Decode(s, data); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
