package receive

import (
	"net/http"
	"testing"

	"github.com/google/go-cmp/cmp"
	pushv1 "github.com/grafana/pyroscope/api/gen/proto/go/push/v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Every field has the same number, type and both names as in the push API.
func TestPushDescriptorMatchesAPI(t *testing.T) {
	var f func(got, want protoreflect.MessageDescriptor)
	f = func(got, want protoreflect.MessageDescriptor) {
		if got.Fields().Len() != want.Fields().Len() {
			t.Errorf("%s has %d fields; want %d", want.FullName(), got.Fields().Len(), want.Fields().Len())
		}
		for i := range want.Fields().Len() {
			w := want.Fields().Get(i)
			g := got.Fields().ByNumber(w.Number())
			if g == nil || g.Name() != w.Name() || g.JSONName() != w.JSONName() || g.Kind() != w.Kind() || g.Cardinality() != w.Cardinality() {
				t.Errorf("%s is %v", w.FullName(), g)
				continue
			}
			if w.Message() != nil {
				f(g.Message(), w.Message())
			}
		}
	}
	f(pushDescriptor(), (&pushv1.PushRequest{}).ProtoReflect().Descriptor())
}

// A JSON push is decoded as the API's generated code decodes it, in every notation. A sample without
// a profile is invalid, and the others are forwarded.
func TestJSONPushMatchesGeneratedCode(t *testing.T) {
	f := func(status int, body string) {
		t.Helper()
		next := &recorder{}
		if got := post(t, next, PathPush, []byte(body), "Content-Type", "application/json"); got != status {
			t.Errorf("%s: status %d; want %d", body, got, status)
		}
		var want, got []string
		var m pushv1.PushRequest
		err := protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal([]byte(body), &m)
		if status == http.StatusOK && err != nil {
			t.Fatalf("%s: the library rejects it: %v", body, err)
		}
		if err == nil {
			for _, s := range m.Series {
				for _, p := range s.Samples {
					if len(p.RawProfile) > 0 {
						want = append(want, s.Labels[0].Name+"="+s.Labels[0].Value+" "+p.ID+" "+string(p.RawProfile))
					}
				}
			}
		}
		for _, p := range next.got {
			name := "__name__"
			if p.Labels.Get(name) == "" {
				name = "größe"
			}
			got = append(got, name+"="+p.Labels.Get(name)+" "+p.ID+" "+string(p.Raw))
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s:\n%s", body, diff)
		}
	}
	push := func(samples string) string {
		return `{"series": [{"labels": [{"name": "__name__", "value": "cpu"}], "samples": [` + samples + `]}]}`
	}
	f(http.StatusOK, push(`{"rawProfile": "b25l", "ID": "1"}`))
	f(http.StatusOK, push(`{"raw_profile": "b25l", "ID": "1"}`))
	f(http.StatusOK, push(`{"raw_profile": "b25l"}, {"rawProfile": "dHdv"}`))
	f(http.StatusOK, push(`{"raw_profile": "-_8"}`)) // URL-safe alphabet, without padding
	f(http.StatusOK, push(`{"raw_profile": "+/8="}`))
	f(http.StatusOK, push(`{"raw_profile": "b25l", "ID": null, "unknown": {"a": [1]}}`))
	f(http.StatusOK, `{"unknown": 1, "series": [{"labels": [{"name": "größe", "value": "x", "b": 1}], "annotations": [{"key": "k", "value": "v"}], "samples": [{"raw_profile": "b25l"}]}]}`)

	f(http.StatusBadRequest, push(`{"ID": "1"}`))
	f(http.StatusBadRequest, push(`{"raw_profile": ""}`))
	f(http.StatusBadRequest, push(`{"raw_profile": "b25l"}, {"RAWPROFILE": "b25l"}`)) // names are case-sensitive
	f(http.StatusBadRequest, push(``))
	f(http.StatusBadRequest, `{}`)
	f(http.StatusBadRequest, ``)
	f(http.StatusBadRequest, push(`{"raw_profile": "b25l", "rawProfile": "b25l"}`)) // duplicate field
	f(http.StatusBadRequest, push(`{"raw_profile": "?"}`))
	f(http.StatusBadRequest, push(`{"raw_profile": "b25l", "ID": 1}`))
}
