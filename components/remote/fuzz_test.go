package remote

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

func encodeSecretAsProtobuf() string {
	secret, _ := (&corev1.Secret{Data: map[string][]byte{"a": []byte("b")}}).Marshal()
	envelope, _ := (&runtime.Unknown{APIVersion: "v1", Kind: "Secret", Raw: secret}).Marshal()
	return fmt.Sprintf("k8s\x00%s", envelope)
}

// The first argument of an input selects the format, so a new one belongs at the end of the list.
func FuzzKubernetesResponse(f *testing.F) {
	formats := []struct {
		object            kubernetesObject
		contentType, seed string
	}{
		{kubernetesSecret(), runtime.ContentTypeJSON, `{"apiVersion":"v1","kind":"Secret","data":{"a":"Yg=="}}`},
		{kubernetesSecret(), runtime.ContentTypeProtobuf, encodeSecretAsProtobuf()},
		{kubernetesConfigMap(), runtime.ContentTypeJSON, `{"apiVersion":"v1","kind":"ConfigMap","data":{"a":"b"}}`},
	}
	countEntries := func(t testing.TB, index uint8, body []byte) int {
		format := fuzztest.Pick(formats, index)
		c, err := kubernetes.NewForConfig(&rest.Config{Host: "http://127.0.0.1", Transport: fuzztest.Response{Status: http.StatusOK, ContentType: format.contentType, Body: body}})
		if err != nil {
			t.Fatal(err)
		}
		entries, _ := format.object.get(t.Context(), c, remoteKubernetesArguments{Namespace: "a", Name: "a"})
		return len(entries)
	}
	for i, format := range formats {
		if countEntries(f, uint8(i), []byte(format.seed)) == 0 {
			f.Fatalf("the valid response in format %d yields no entries", i)
		}
		f.Add(uint8(i), []byte(format.seed))
	}
	f.Fuzz(func(t *testing.T, index uint8, body []byte) {
		fuzztest.CheckAllocation(t, len(body), func() { countEntries(t, index, body) })
	})
}

func FuzzS3ErrorResponse(f *testing.F) {
	seed := []byte(`<?xml version="1.0"?><Error><Code>NoSuchKey</Code><Message>m</Message></Error>`)
	if err := parseS3Error("404", seed); !strings.Contains(err.Error(), "NoSuchKey") {
		f.Fatalf("the valid response yields %v", err)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, body []byte) {
		fuzztest.CheckAllocation(t, len(body), func() { _ = parseS3Error("404", body).Error() })
	})
}
