package otel

import (
	"regexp"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/client"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

func TestOriginKeepsOnlyNamedHeaders(t *testing.T) {
	ctx := client.NewContext(t.Context(), client.Info{Metadata: client.NewMetadata(map[string][]string{"Tenant": {"a"}, "Cookie": {"secret"}})})
	o := Needs{Headers: []string{"tenant"}}.ExtractOrigin(ctx)
	if want := Origin(`{"headers":{"tenant":["a"]}}`); o != want {
		t.Errorf("got %s; want %s", o, want)
	}
	if got := client.FromContext(o.RestoreForExporter(t.Context(), nil)).Metadata.Get("tenant"); !slices.Equal(got, []string{"a"}) {
		t.Errorf("the restored tenant is %q", got)
	}
}

// Otherwise a restart or a transfer would split the data of a tenant.
func TestRestoredOriginIsExtractedAgain(t *testing.T) {
	needs := Needs{Headers: []string{"tenant"}, Attributes: []string{"user"}}
	for _, o := range []Origin{"", `{"headers":{"tenant":["a"]}}`, `{"attributes":{"user":"u"}}`, `{"attributes":{"user":null}}`} {
		if got := needs.ExtractOrigin(o.Restore(t.Context())); got != o {
			t.Errorf("%s becomes %s", o, got)
		}
	}
}

func TestOriginBeforeARequestIsSkippedByItsDecoder(t *testing.T) {
	d := ptrace.NewTraces()
	d.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	request, _ := new(ptrace.ProtoMarshaler).MarshalTraces(d)

	for _, o := range []Origin{"", "origin"} {
		message := o.Prepend(request)
		if got, rest := CutOrigin(message); got != o || !slices.Equal(rest, request) {
			t.Errorf("%q is cut into %q and %q", message, got, rest)
		}
		if d, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(message); err != nil || d.SpanCount() != 1 {
			t.Errorf("%q is not decoded: %v", message, err)
		}
	}

	whole := Origin("origin").Prepend(nil)
	for n := range whole {
		if got, rest := CutOrigin(whole[:n]); got != "" || len(rest) != n {
			t.Errorf("the first %d bytes are cut into %q and %q", n, got, rest)
		}
	}
}

func TestUnauthenticatedOriginHasNoAttributes(t *testing.T) {
	o := Needs{Attributes: []string{"username"}}.ExtractOrigin(t.Context())

	auth := client.FromContext(o.RestoreForExporter(t.Context(), nil)).Auth
	if auth == nil || auth.GetAttribute("username") != nil {
		t.Errorf("the authentication data is %v; want it to be empty", auth)
	}
}

func TestNameOfATenantHasNoSecret(t *testing.T) {
	f := func(o Origin, want string) {
		t.Helper()
		if got := o.NameTenant(); !regexp.MustCompile("^" + want + "$").MatchString(got) {
			t.Errorf("%s: got %q; want %s", o, got, want)
		}
	}

	f("", "")
	f(`{"headers":{"Authorization":["hush"],"X-Scope-OrgID":["shop"]}}`, "shop")
	f(`{"attributes":{"tenant":"shop"}}`, "shop")
	f(`{"headers":{"X-Tenant-Token":["hush"]}}`, "[0-9a-f]{16}")
}
