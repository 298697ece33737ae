package rulesync

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// templateSettings returns settings with a template.
func templateSettings(t *testing.T, prefix, text string) Settings {
	t.Helper()
	parsed, err := ParseTemplate(text)
	if err != nil {
		t.Fatal(err)
	}
	return Settings{Prefix: prefix, Separator: "/", Template: parsed}
}

// namespaces returns the ruler's namespaces, sorted.
func (f *fakeRuler) namespaces() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var names []string
	for p := range f.groups {
		names = append(names, p.Namespace)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func TestTemplateMakesTheReadablePartOfNames(t *testing.T) {
	r := newRuleObject(t, "web", "{}")
	r.Labels = map[string]string{"team": "a b"}
	f := func(text, want string) {
		t.Helper()
		got, err := templateSettings(t, "alloy", text).Namespace(r)
		if err != nil || got != want {
			t.Errorf("%s: got %q %v, want %q", text, got, err, want)
		}
	}
	f("", "alloy/shop/web/"+uid)
	f("{{ .Namespace }}", "shop-puq7crbeqh")
	f("{{ .Namespace }}/{{ .Name }}", "shop/web-puq7c9qjcr")
	f("{{ .Labels.team }}\n", "a b-puq7c8cqeb")
}

// With any template, a collector recognises only its own namespaces.
func TestNamespaceIdentifiesWriterAndObject(t *testing.T) {
	r := newRuleObject(t, "web", "{}")
	own := templateSettings(t, "alloy", "{{ .Name }}")
	for _, text := range []string{"", "{{ .Name }}", "x {{ .Namespace }}"} {
		name, err := templateSettings(t, "alloy", text).Namespace(r)
		if got := own.objectHash(name); err != nil || got != shortHash(uid) {
			t.Errorf("%s: object %q %v", name, got, err)
		}
		other, _ := templateSettings(t, "alloy-prod", text).Namespace(r)
		if own.objectHash(other) != "" {
			t.Errorf("%s is wrongly recognised as this writer's", other)
		}
	}
	for _, name := range []string{"", "alerts", "shop/web-puq7c00000", "alloy/kubernetes-apiserver", uid} {
		if own.objectHash(name) != "" {
			t.Errorf("%q is wrongly recognised as this writer's", name)
		}
	}
}

func TestInvalidTemplateErrorListsFields(t *testing.T) {
	for _, text := range []string{"{{ .Namespac }}", "{{ .Name", "{{ name }}"} {
		if _, err := ParseTemplate(text); err == nil || !strings.Contains(err.Error(), "may use .Namespace, .Name, .Labels") {
			t.Errorf("%s: %v", text, err)
		}
	}
	for text, want := range map[string]string{"{{ .Labels.team }}": `"team"`, " ": "produced an empty name"} {
		if _, err := templateSettings(t, "alloy", text).Namespace(newRuleObject(t, "web", "{}")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// After the template changes, each object's rules move to the new namespace. If the ruler rejects
// the new namespace, the old one is kept.
func TestNewTemplateReplacesNames(t *testing.T) {
	t.Parallel()
	s := newRulerFixture(t)
	for n := range 4 {
		s.addObject(n, "up")
	}
	foreign := Place{"shop/o1", "by hand"}
	s.ruler.mu.Lock()
	s.ruler.groups[foreign] = "name: by hand"
	s.ruler.mu.Unlock()
	f := func(text, prefix string, times int) {
		t.Helper()
		_, stop := s.run(func(c *Config) { c.Settings = templateSettings(t, "alloy", text) })
		defer stop()
		await(t, prefix, func() bool {
			names := strings.Join(s.ruler.namespaces(), "\n")
			return strings.Count(names, "\n") == 4 && strings.Count("\n"+names, "\n"+prefix) == times
		})
	}
	f("", "alloy/shop/", 4)
	s.ruler.mu.Lock()
	s.ruler.reject = func(p Place, _ string) int {
		if strings.HasPrefix(p.Namespace, "new o3") {
			return http.StatusBadRequest
		}
		return 0
	}
	s.ruler.mu.Unlock()
	f("new {{ .Name }}", "new o", 3)
	if got := s.ruler.namespaces(); !strings.HasPrefix(got[0], "alloy/shop/o3/") {
		t.Errorf("the rejected object has lost its rules: %q", got)
	}
	f("{{ .Namespace }}", "shop-", 4)
	f("", "alloy/shop/", 4)
	if !slices.Contains(s.ruler.namespaces(), foreign.Namespace) {
		t.Error("another writer's rules were deleted")
	}
}

func TestTemplateReadsLabelsAndAnnotationsOfWatchedObjects(t *testing.T) {
	t.Parallel()
	s := newRulerFixture(t)
	r := newRuleObject(t, "web", "groups: [{name: g, rules: [{alert: A, expr: up}]}]")
	r.Labels, r.Annotations = map[string]string{"team": "red"}, map[string]string{"owner": "ann"}
	s.api.Set("prometheusrules", r)
	s.start(func(c *Config) {
		c.Settings = templateSettings(t, "alloy", "{{ .Labels.team }} {{ .Annotations.owner }}")
	})
	await(t, "the group is written", func() bool {
		names := s.ruler.namespaces()
		return len(names) == 1 && strings.HasPrefix(names[0], "red ann-")
	})
}

// Two collectors with different prefixes may use the same template and objects.
func TestCollectorsWithSameTemplateDoNotConflict(t *testing.T) {
	t.Parallel()
	s := newRulerFixture(t)
	s.addObject(1, "up")
	for _, prefix := range []string{"eu", "us"} {
		s.start(func(c *Config) { c.Settings = templateSettings(t, prefix, "{{ .Name }}") })
	}
	await(t, "both have written", func() bool { return len(s.ruler.namespaces()) == 2 })
	s.ruler.awaitLists(t, 8)
	if _, writes, deletes := s.ruler.counts(); writes != 2 || deletes != 0 {
		t.Errorf("%d writes, %d deletes", writes, deletes)
	}
}

// If two objects map to the same ruler namespace, the older one gets it and the other gets an
// Event.
func TestOlderObjectKeepsItsName(t *testing.T) {
	t.Parallel()
	s := newRulerFixture(t)
	seen := map[string]types.UID{}
	var colliding []types.UID
	for n := 0; colliding == nil; n++ {
		id := types.UID(fmt.Sprintf("61061eff-4b08-4b19-8b5c-%012d", n))
		if other, found := seen[shortHash(string(id))]; found {
			colliding = []types.UID{other, id} // the older object has the greater UID
		}
		seen[shortHash(string(id))] = id
	}
	for i, id := range colliding {
		r := newRuleObject(t, fmt.Sprint("o", i), "groups: [{name: g, rules: [{alert: A, expr: up}]}]")
		r.UID, r.CreationTimestamp = id, metav1.Unix(int64(1000-i), 0)
		s.api.Set("prometheusrules", r)
	}
	w := s.start(func(c *Config) { c.Settings = templateSettings(t, "alloy", "all") })
	await(t, "a rejection", func() bool {
		list := w.Status().Objects
		return len(list) == 2 && list[0].Name == "o1" && list[0].Err == "" && strings.Contains(list[1].Err, "used by shop/o1: change the template")
	})
	if n, _, _ := s.ruler.counts(); n != 1 {
		t.Errorf("%d groups", n)
	}
	await(t, "an event", func() bool { return s.api.RequestCount("list", "events") == 1 }) // the fake counts a POST as a list
}

// If labels distinguish clusters at the receiver but extra_query_matchers is not set, one warning
// is logged.
func TestUnscopedRulesCauseWarning(t *testing.T) {
	f := func(matchers []Matcher, added map[string]string, want bool) {
		t.Helper()
		got := Settings{Matchers: matchers}.scopeWarning(added)
		if named := strings.Contains(got, "prometheus.remote_write.out adds the label cluster"); named != want || (!want && got != "") {
			t.Error(got)
		}
	}
	cluster := map[string]string{"cluster": "prometheus.remote_write.out", "region": "prometheus.remote_write.out"}
	f(nil, nil, false)
	f(nil, cluster, true)
	f([]Matcher{{Name: "cluster", Value: "eu"}}, cluster, false)

	var log bytes.Buffer
	b := statusTracker{log: slog.New(slog.NewTextHandler(&log, nil))}
	for range 3 {
		b.setWarning(Settings{}.scopeWarning(cluster))
	}
	if strings.Count(log.String(), "extra_query_matchers") != 1 || b.Status().Warning == "" {
		t.Error(log.String())
	}
}
