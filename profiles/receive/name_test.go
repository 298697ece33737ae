package receive

import (
	"net/http"
	"testing"
	"unicode/utf8"

	"github.com/grafana/pyroscope/api/model/labelset"
	"github.com/prometheus/prometheus/model/labels"
)

// parseName agrees with labelset.Parse on every name that the latter accepts.
func FuzzParseName(f *testing.F) {
	for _, name := range []string{
		"app", "app{}", "app{a=b}", " app { a = b , c=d }", "app{a=b", "app{a=b}c=d}", "app{a=b,}", "app{=b}", "app{a,b=c}",
		"app{__name__=x}", "a b", "größe{größe=ä}", "", "{a=b}", "app{a=\xff}", "\xff",
	} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		want, err := labelset.Parse(name)
		got, gotErr := parseName(name)
		switch {
		case err != nil || !utf8.ValidString(name):
		case gotErr != nil:
			t.Errorf("%q: the library reads it: %v", name, gotErr)
		case !labels.Equal(got, labels.FromMap(want.Labels())):
			t.Errorf("%q: got %s; want %v", name, got, want.Labels())
		}
	})
}

// UTF-8 label names are forwarded; invalid UTF-8 is rejected.
func TestIngestAcceptsUTF8LabelNames(t *testing.T) {
	next := &recorder{}
	if code := post(t, next, "/ingest?name=shop{gr%C3%B6%C3%9Fe=xl,k8s.pod/name=a-b}", []byte("a 1")); code != http.StatusOK || len(next.got) != 1 {
		t.Fatalf("status %d, %d profiles", code, len(next.got))
	}
	if got := next.got[0].Labels.String(); got != `{__name__="shop", "größe"="xl", "k8s.pod/name"="a-b", service_name="shop"}` {
		t.Errorf("got %s", got)
	}
	for _, name := range []string{"shop{a%FF=b}", "shop{a=%FF}", "shop{=b}", "{a=b}"} {
		if code := post(t, &recorder{}, "/ingest?name="+name, []byte("a 1")); code != http.StatusBadRequest {
			t.Errorf("%s: status %d", name, code)
		}
	}
}
