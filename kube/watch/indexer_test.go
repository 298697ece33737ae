package watch

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/client-go/tools/cache"
)

// The pods are in few buckets, and some of their names are prefixes of others.
func TestPackedIndexerEqualsAPlainOne(t *testing.T) {
	var pods []corev1.ObjectReference
	for i := 0; len(pods) < 40; i++ {
		pod := corev1.ObjectReference{Kind: "Pod", Namespace: fmt.Sprint("s", i), Name: fmt.Sprint("p", i%12)}
		if findBucket(pod.Namespace+"/"+pod.Name) <= "1" {
			pods = append(pods, pod)
		}
	}
	indexes, random := sliceIndexes(), rand.New(rand.NewPCG(1, 2))
	plain := cache.NewIndexer(cache.MetaNamespaceKeyFunc, indexes)
	ours := packedIndexer{cache.NewIndexer(cache.MetaNamespaceKeyFunc, adaptIndexes(indexes, indexes)), indexes}
	for step := range 100 {
		slice := &discoveryv1.EndpointSlice{Namespace: "s", Name: []string{"a", "b", "c", "d", "e\x00f"}[random.IntN(5)]}
		for range random.IntN(8) {
			slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{
				TargetRef: &pods[random.IntN(len(pods))], NodeName: new(fmt.Sprint("n", random.IntN(3))),
			})
		}
		item, err := packObject[discoveryv1.EndpointSlice](slice)
		if err != nil || plain.Update(slice) != nil || ours.Update(item) != nil {
			t.Fatalf("cannot store %v: %v", slice, err)
		}
		if got, want := describeIndexer(ours, slice), describeIndexer(plain, slice); !slices.Equal(got, want) {
			t.Fatalf("step %d: got\n%q\nwant\n%q", step, got, want)
		}
	}
}

// describeIndexer returns the sorted results of all lookups.
func describeIndexer(x cache.Indexer, example any) (lines []string) {
	add := func(lookup string, items []any) {
		for _, item := range items {
			slice := item.(*discoveryv1.EndpointSlice)
			lines = append(lines, fmt.Sprintln(lookup, slice.Name, len(slice.Endpoints)))
		}
	}
	add("list", x.List())
	for name, index := range x.GetIndexers() {
		items, _ := x.Index(name, example)
		values, _ := index(example)
		add(fmt.Sprint(name, values), items)
		for _, value := range x.ListIndexFuncValues(name) {
			items, _ := x.ByIndex(name, value)
			keys, _ := x.IndexKeys(name, value)
			add(fmt.Sprint(name, value, keys), items)
		}
	}
	slices.Sort(lines)
	return lines
}

// Otherwise their targets would keep the old labels of a node.
func TestUnreadyAddressesAreIndexedByNode(t *testing.T) {
	//lint:ignore SA1019 the role endpoints reads them
	endpoints := &corev1.Endpoints{Subsets: []corev1.EndpointSubset{{NotReadyAddresses: []corev1.EndpointAddress{{NodeName: new("n1")}}}}}
	if nodes, _ := endpointsIndexes()[nodeIndex](endpoints); !slices.Equal(nodes, []string{"n1"}) {
		t.Errorf("the nodes are %q", nodes)
	}
}
