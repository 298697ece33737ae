package foreach

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/grafana/alloy/syntax/alloytypes"
)

type object = map[string]any

// start does what a process does with a collection, and returns the items.
func start(t *testing.T, dir Dir, cfg Config, collection ...any) []Item {
	t.Helper()
	owners, err := dir.LoadOwners()
	if err != nil {
		t.Fatal(err)
	}

	list := Identify(cfg, collection, dir.ListHolders(owners))
	for _, item := range list {
		if err := dir.Prepare(item, owners); err != nil {
			t.Fatal(err)
		}
	}

	if _, err := dir.Save(list, owners); err != nil {
		t.Fatal(err)
	}
	return list
}

func writeQueue(t *testing.T, dir Dir, name, content string) {
	t.Helper()
	if err := os.MkdirAll(dir.path(name), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir.path(name), "queue"), []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func readQueue(dir Dir, name string) string {
	content, _ := os.ReadFile(filepath.Join(dir.path(name), "queue"))
	return string(content)
}

// Names select directories, so they must never change.
func TestNames(t *testing.T) {
	f := func(cfg Config, value any, want, wantOld string) {
		t.Helper()
		if got := Identify(cfg, []any{value}, nil)[0]; got.Name != want || got.OldName != wantOld {
			t.Errorf("%v is %s, formerly %s; want %s, formerly %s", value, got.Name, got.OldName, want, wantOld)
		}
	}
	const bakery = "foreach_a14501274150a68b81f972c1f488f265c37dde75d4c2eda5527d75a54cbf040f_1"
	f(Config{}, "10.0.0.1:80", "foreach_10_0_0_1_80_1", "foreach_10_0_0_1_80_1")
	f(Config{}, "köln", "foreach_köln_1", "foreach_k_ln_1")
	f(Config{}, 7, "foreach_7_1", "foreach_7_1")
	f(Config{HashStrings: true}, "a", "foreach_af63dc4c8601ec8c_1", "foreach_af63dc4c8601ec8c_1")
	f(Config{Field: "name"}, object{"name": "bakery"}, "foreach_bakery_1", "foreach_bakery_1")
	f(Config{}, object{"name": "bakery"}, bakery, "foreach_0_1")
	f(Config{Field: "nmae"}, object{"name": "bakery"}, bakery, "foreach_0_1")
	f(Config{}, object{"key": alloytypes.Secret("hush"), "n": 1}, "foreach_ff90a7089c0415a094d17a8b94710a7ae049ff5c1359039ff4f1f58f8166f335_1", "foreach_0_1")
}

func TestNamesAndDescriptionsHaveNoSecrets(t *testing.T) {
	cfg := Config{Field: "name", IsSecret: func(text string) bool { return text == "hush3" }}
	collection := []any{alloytypes.Secret("hush1"), object{"name": new(alloytypes.Secret("hush2"))}, "hush3"}

	for _, item := range Identify(cfg, collection, nil) {
		if strings.Contains(item.Name+item.Description, "hush") {
			t.Errorf("got %s, %s", item.Name, item.Description)
		}
	}
}

func TestChangedItemKeepsItsName(t *testing.T) {
	f := func(cfg Config, before, after any) {
		t.Helper()
		dir := Dir(t.TempDir())
		first := start(t, dir, cfg, before)[0].Name
		writeQueue(t, dir, first, "data")

		if second := start(t, dir, cfg, "other", after)[1].Name; second != first {
			t.Errorf("%s has become %s", first, second)
		}
	}
	f(Config{Field: "name"}, object{"name": "a", "port": 1}, object{"name": "a", "port": 2})
	f(Config{}, object{"name": "a", "key": alloytypes.Secret("old")}, object{"name": "a", "key": alloytypes.Secret("new")})
}

func TestNamesOfItemsWithoutDataDoNotDependOnHistory(t *testing.T) {
	cfg := Config{Field: "app"}
	before := object{"app": "shop", "pod": "old"}
	after := object{"app": "shop", "pod": "new"}

	dir := Dir(t.TempDir())
	for _, collection := range [][]any{{before}, {before, after}, {after}} {
		got := start(t, dir, cfg, collection...)
		if want := Identify(cfg, collection, nil); !slices.Equal(got, want) {
			t.Errorf("a running node has %v, and a new one %v", got, want)
		}
	}
}

func TestDataStaysWithItsItem(t *testing.T) {
	all := []any{
		object{"id": "x", "port": 1}, object{"id": "x", "port": 2},
		object{"n": 1, "key": alloytypes.Secret("a")}, object{"n": 1, "key": alloytypes.Secret("b")},
		object{"key": alloytypes.Secret("a")}, object{"key": alloytypes.Secret("b")},
		"a-b", "a.b", "a_b", "東京", "大阪", 0, "0", true, "true", []any{1}, []any{2},
		object{"name": "bakery"}, object{"name": "cinema"},
	}

	for seed := range uint64(10) {
		r := rand.New(rand.NewPCG(seed, 0))
		dir := Dir(t.TempDir())
		names := map[string]string{}

		// Items with one key are different only if they have been in the collection together.
		collection := all[:4]
		for range 12 {
			for _, item := range start(t, dir, Config{Field: "id"}, collection...) {
				name, isKnown := names[item.Value]
				content := readQueue(dir, item.Name)
				if isKnown && (item.Name != name || content != item.Value) {
					t.Fatalf("seed %d: %s has become %s, with the data of %q", seed, name, item.Name, content)
				}
				if !isKnown && content != "" {
					t.Fatalf("seed %d: the new %s has the data of %s", seed, item.Name, content)
				}

				names[item.Value] = item.Name
				writeQueue(t, dir, item.Name, item.Value)
			}

			collection = nil
			for _, i := range r.Perm(len(all))[:r.IntN(len(all))] {
				collection = append(collection, all[i])
			}
		}
	}
}

func TestOldDirectoriesAreMigratedOnce(t *testing.T) {
	dir := Dir(t.TempDir())
	writeQueue(t, dir, "foreach_0_1", "cinema")
	writeQueue(t, dir, "foreach_0_2", "bakery")
	writeQueue(t, dir, "foreach_0_3", "removed")

	f := func(customers []string, want ...string) {
		t.Helper()
		var collection []any
		for _, name := range customers {
			collection = append(collection, object{"name": name})
		}

		var got []string
		for _, item := range start(t, dir, Config{}, collection...) {
			got = append(got, readQueue(dir, item.Name))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q have %q; want %q", customers, got, want)
		}
	}
	f(nil)
	f([]string{"cinema", "bakery"}, "cinema", "bakery")
	f([]string{"cinema", "bakery", "dairy"}, "cinema", "bakery", "")
	f([]string{"airline", "bakery", "cinema"}, "", "bakery", "cinema")

	if readQueue(dir, "foreach_0_3.unassigned") != "removed" {
		t.Error("the data without an item is lost")
	}
}

func TestStoredLinksAreRemovedWithoutTheirData(t *testing.T) {
	dir := Dir(t.TempDir())
	cinema, bakery := object{"name": "cinema"}, object{"name": "bakery"}
	first := start(t, dir, Config{}, cinema)[0]
	writeQueue(t, dir, first.Name, "cinema")
	if err := os.Symlink(first.Name, dir.path(first.OldName)); err != nil {
		t.Fatal(err)
	}

	list := start(t, dir, Config{}, bakery, cinema)
	got := []string{readQueue(dir, list[0].Name), readQueue(dir, list[1].Name), readQueue(dir, first.OldName)}
	if want := []string{"", "cinema", ""}; !slices.Equal(got, want) {
		t.Errorf("the items and the link have %q; want %q", got, want)
	}
}

func TestItemsWithoutDataLeaveNothing(t *testing.T) {
	dir := Dir(t.TempDir())
	for pod := range 20 {
		start(t, dir, Config{}, object{"pod": pod})
	}

	entries, _ := os.ReadDir(string(dir))
	owners, _ := dir.LoadOwners()
	if len(entries) != 1 || len(owners) != 1 {
		t.Errorf("got %v and %v; want only the last item", entries, owners)
	}
}

func TestItemsThatDifferOnlyInSecretsAreAmbiguous(t *testing.T) {
	f := func(want bool, collection ...any) {
		t.Helper()
		if list := Identify(Config{}, collection, nil); list[len(list)-1].IsAmbiguous != want {
			t.Errorf("%v: want %t", collection, want)
		}
	}
	a, b := alloytypes.Secret("a"), alloytypes.Secret("b")
	f(true, object{"key": a})
	f(true, object{"url": "x", "key": a}, object{"url": "x", "key": b})
	f(false, object{"url": "x", "key": a}, object{"url": "y", "key": b})
	f(false, "a", "a")
}
