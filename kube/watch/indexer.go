package watch

import (
	"maps"
	"path"
	"slices"
	"strconv"

	"github.com/cespare/xxhash/v2"
	"k8s.io/client-go/tools/cache"
)

// client-go keeps a map for each value of an index, which takes 300 bytes. So the indexes that have a
// value for each pod store hash buckets instead, and a lookup filters the objects of its bucket.
const podBuckets = 4096

// isBucketed reports whether an index is one of builtIn, and has a value for each pod.
func isBucketed(name string, builtIn cache.Indexers) bool {
	isByPod := name == podIndex || name == TargetIndex
	return isByPod && builtIn[name] != nil
}

func findBucket(pod string) string { return strconv.FormatUint(xxhash.Sum64String(pod)%podBuckets, 36) }

// adaptIndexes returns the indexes for a cache of packed objects.
func adaptIndexes(indexes, builtIn cache.Indexers) cache.Indexers {
	adapted := cache.Indexers{}
	for name, index := range indexes {
		if name == cache.NamespaceIndex && builtIn[name] != nil { // it needs no decoding
			adapted[name] = index
			continue
		}

		adapted[name] = func(obj any) ([]string, error) {
			values, err := index(unpackObject(obj))
			if isBucketed(name, builtIn) {
				for i, pod := range values {
					values[i] = findBucket(pod)
				}
			}
			return values, err
		}
	}
	return adapted
}

// A packedIndexer hides the packing of objects and the buckets from the readers of a cache.
type packedIndexer struct {
	cache.Indexer
	builtIn cache.Indexers
}

func (i packedIndexer) List() []any { return unpackObjects(i.Indexer.List()) }

func (i packedIndexer) Get(obj any) (any, bool, error) {
	item, exists, err := i.Indexer.Get(obj)
	return unpackObject(item), exists, err
}

func (i packedIndexer) GetByKey(key string) (any, bool, error) {
	item, exists, err := i.Indexer.GetByKey(key)
	return unpackObject(item), exists, err
}

func (i packedIndexer) GetIndexers() cache.Indexers {
	indexes := maps.Clone(i.Indexer.GetIndexers())
	maps.Copy(indexes, i.builtIn)
	return indexes
}

func (i packedIndexer) Index(name string, obj any) ([]any, error) {
	items, err := i.Indexer.Index(name, obj)
	if !isBucketed(name, i.builtIn) {
		return unpackObjects(items), err
	}
	return i.selectByPods(name, items, i.listPods(name, obj)), err
}

func (i packedIndexer) ByIndex(name, value string) ([]any, error) {
	if !isBucketed(name, i.builtIn) {
		items, err := i.Indexer.ByIndex(name, value)
		return unpackObjects(items), err
	}

	items, err := i.Indexer.ByIndex(name, findBucket(value))
	items = slices.DeleteFunc(items, func(item any) bool {
		p, ok := item.(packedObject)
		return ok && !p.mayContain(path.Base(value))
	})
	return i.selectByPods(name, items, []string{value}), err
}

func (i packedIndexer) IndexKeys(name, value string) (keys []string, err error) {
	if !isBucketed(name, i.builtIn) {
		return i.Indexer.IndexKeys(name, value)
	}

	items, err := i.ByIndex(name, value)
	for _, item := range items {
		key, _ := cache.MetaNamespaceKeyFunc(item) // the cache has computed it before
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return keys, err
}

func (i packedIndexer) ListIndexFuncValues(name string) (values []string) {
	if !isBucketed(name, i.builtIn) {
		return i.Indexer.ListIndexFuncValues(name)
	}

	for _, item := range i.List() {
		values = append(values, i.listPods(name, item)...)
	}
	slices.Sort(values)
	return slices.Compact(values)
}

// listPods returns the values of a bucketed index for an unpacked object.
func (i packedIndexer) listPods(index string, obj any) []string {
	pods, _ := i.builtIn[index](obj) // these indexes never fail
	return pods
}

// selectByPods unpacks items, and returns the objects that refer to one of the pods.
func (i packedIndexer) selectByPods(index string, items []any, pods []string) []any {
	return slices.DeleteFunc(unpackObjects(items), func(obj any) bool {
		return !slices.ContainsFunc(i.listPods(index, obj), func(pod string) bool { return slices.Contains(pods, pod) })
	})
}

func unpackObjects(items []any) []any {
	for i, item := range items {
		items[i] = unpackObject(item)
	}
	return items
}
