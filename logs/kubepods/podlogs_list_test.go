package kubepods

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	kube "k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/tools/cache"

	"github.com/divvy-collector/divvy/kube/watch"
)

func TestUpdatedListEqualsANewOne(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func() string { return fmt.Sprint("x", random.IntN(3)) }
	makeSet := func() kube.Set { return kube.Set{"l": fmt.Sprint(random.IntN(2))} }
	pods := cache.NewIndexer(cache.MetaNamespaceKeyFunc, cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc})
	var updated containerList
	var selections []podSelection
	var namespaces map[string]kube.Set
	total := 0
	for step := range 500 {
		switch p := newPod(pick(), pick(), makeSet()); random.IntN(8) {
		case 0:
			selections = append(slices.Clone(selections[len(selections)/2:]),
				podSelection{object: &watch.Custom{}, job: pick(), pods: makeSet().AsSelector(), namespaces: makeSet().AsSelector()})
		case 1:
			namespaces = map[string]kube.Set{pick(): makeSet(), pick(): makeSet()}
		case 2, 3:
			_ = pods.Delete(p)
			updated.markChanged(p.Namespace + "/" + p.Name)
		default:
			_ = pods.Add(p)
			updated.markChanged(p.Namespace + "/" + p.Name)
		}
		got, want := updated.update(selections, namespaces, pods), new(containerList).update(selections, namespaces, pods)
		total += len(got)
		if !slices.Equal(got, want) {
			t.Fatalf("step %d: got %v, want %v", step, got, want)
		}
	}
	if total == 0 {
		t.Error("no container was chosen")
	}
}
