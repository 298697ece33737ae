package k8sattributes

import (
	"maps"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// A Table indexes pods by the values that its Rules match. It is safe for concurrent use.
type Table struct {
	wanted Wanted

	mu        sync.RWMutex
	pods      map[types.UID]*podInfo
	byKey     map[string]*podInfo          // see makeLookupKey
	related   map[string]map[string]string // attributes of objects other than pods, by objectKey
	strangers map[string]time.Time         // when each address without a pod was first checked
	rules     []Usage
	unmatched Usage // resources that no rule applies to
}

// A Usage counts the successful and failed pod lookups of a rule.
type Usage struct {
	Rule    string
	Found   int64
	Missed  int64
	Example string // describes the latest miss
}

// NewTable returns an empty Table.
func NewTable(w Wanted) *Table {
	if len(w.Rules) == 0 {
		w.Rules = DefaultRules()
	}

	t := &Table{
		wanted:    w,
		pods:      map[types.UID]*podInfo{},
		byKey:     map[string]*podInfo{},
		related:   map[string]map[string]string{},
		strangers: map[string]time.Time{},
	}
	for _, r := range w.Rules {
		t.rules = append(t.rules, Usage{Rule: r.String()})
	}
	return t
}

// String names the sources.
func (r Rule) String() string {
	var names []string
	for _, s := range r {
		if s.Connection {
			names = append(names, "connection")
		} else {
			names = append(names, s.Name)
		}
	}
	return strings.Join(names, " and ")
}

// makeLookupKey returns the key in Table.byKey for a rule's index and the values of its sources.
func makeLookupKey(rule int, values []string) string {
	return strconv.Itoa(rule) + "\x00" + strings.Join(values, "\x00")
}

// listLookupKeys returns every key of p.
func (t *Table) listLookupKeys(p *podInfo) (list []string) {
	for i, rule := range t.wanted.Rules {
		combined := [][]string{nil}
		for _, s := range rule {
			var next [][]string
			for _, value := range p.sourceValues(s) {
				for _, before := range combined {
					next = append(next, append(before[:len(before):len(before)], value))
				}
			}
			combined = next
		}

		for _, values := range combined {
			list = append(list, makeLookupKey(i, values))
		}
	}

	if t.wanted.Isolation.Enabled {
		for _, ip := range p.sourceValues(Source{Connection: true}) {
			list = append(list, makeSenderKey(ip))
		}
	}
	return list
}

// sourceValues returns the values of s that identify p.
func (p *podInfo) sourceValues(s Source) (list []string) {
	switch {
	case s.Connection, s.IsIP, s.Name == podIP:
		if p.usesHostIP || p.all[podIP] == "" {
			return nil
		}
		return []string{p.all[podIP]}
	case s.Name == containerID:
		for _, c := range p.containers {
			if c.id != "" {
				list = append(list, c.id)
			}
		}
		return list
	case p.all[s.Name] == "":
		return nil
	}
	return []string{p.all[s.Name]}
}

// Put adds or updates a pod, or drops it if it is now excluded.
func (t *Table) Put(from *corev1.Pod) {
	var p *podInfo
	if t.wanted.includesPod(from) {
		p = t.wanted.newPodInfo(from)
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	t.dropLocked(from.UID)
	if p == nil {
		return
	}
	t.pods[from.UID] = p
	delete(t.strangers, from.Status.PodIP)

	for _, k := range t.listLookupKeys(p) {
		// A pod that is terminating or has ended does not take a key from a running one.
		last := t.byKey[k]
		isFree := last == nil || !last.isRunning()
		if isFree || (from.DeletionTimestamp == nil && !p.hasEnded) {
			t.byKey[k] = p
		}
	}
}

// Remove marks a pod as deleted. It stays in the table for the grace period, because its data may
// still be in flight.
func (t *Table) Remove(uid types.UID, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.pods[uid]; p != nil {
		p.deletedAt = now
	}
}

// Forget drops the deleted pods whose grace period has expired, and old strangers.
func (t *Table) Forget(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	maps.DeleteFunc(t.strangers, func(_ string, since time.Time) bool { return now.Sub(since) >= strangerExpiry })
	for uid, p := range t.pods {
		if !p.deletedAt.IsZero() && now.Sub(p.deletedAt) >= t.wanted.Grace {
			t.dropLocked(uid)
		}
	}
}

func (t *Table) dropLocked(uid types.UID) {
	p := t.pods[uid]
	if p == nil {
		return
	}

	delete(t.pods, uid)
	for _, k := range t.listLookupKeys(p) {
		if t.byKey[k] == p {
			delete(t.byKey, k)
		}
	}
}

// objectKey returns the key of an object in Table.related.
func objectKey(kind, name string) string { return kind + "/" + name }

// PutAround sets the attributes that pods inherit from the cluster, a namespace, a node or a
// replica set. Passing nil removes them.
func (t *Table) PutAround(kind, name string, attributes map[string]string) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if len(attributes) == 0 {
		delete(t.related, objectKey(kind, name))
		return
	}
	t.related[objectKey(kind, name)] = attributes
}

// Annotate adds the metadata of a resource's pod to the resource. sender is the source address of
// the data, if known.
func (t *Table) Annotate(resource pcommon.Map, sender netip.Addr) {
	t.mu.RLock()
	p, rule, example := t.findLocked(resource, sender)
	if t.wanted.Isolation.Enabled {
		p = t.restrictLocked(resource, sender, p)
	}
	if p != nil {
		t.addLocked(resource, p)
	}
	putAllIfAbsent(resource, t.related[objectKey("cluster", "")])
	putAllIfAbsent(resource, t.related[objectKey("namespace", getAttribute(resource, namespaceName))])
	putAllIfAbsent(resource, t.related[objectKey("node", getAttribute(resource, nodeName))])
	t.mu.RUnlock()

	if rule >= 0 && t.wanted.Rules[rule].usesConnection() {
		NoteSender(resource, sender)
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	usage := &t.unmatched
	if rule >= 0 {
		usage = &t.rules[rule]
	}
	if p != nil {
		usage.Found++
		return
	}
	usage.Missed++
	usage.Example = example
}

// NoteSender sets k8s.pod.ip to sender, unless the resource already has that attribute.
func NoteSender(resource pcommon.Map, sender netip.Addr) {
	putIfAbsent(resource, podIP, sender.String())
}

// usesConnection reports whether r matches on the sender's address.
func (r Rule) usesConnection() bool {
	for _, s := range r {
		if s.Connection {
			return true
		}
	}
	return false
}

// getAttribute returns an attribute as a string, or "" if it is absent.
func getAttribute(resource pcommon.Map, name string) string {
	if v, ok := resource.Get(name); ok {
		return v.AsString()
	}
	return ""
}

// findLocked returns the pod of a resource and the index of the rule that found it. If there is no
// pod, it returns the first applicable rule, or -1, and a description of the miss.
func (t *Table) findLocked(resource pcommon.Map, sender netip.Addr) (p *podInfo, ruleIndex int, example string) {
	ruleIndex = -1
	for i, rule := range t.wanted.Rules {
		values := rule.appendValues(make([]string, 0, len(rule)), resource, sender)
		if len(values) < len(rule) {
			continue
		}

		if p := t.byKey[makeLookupKey(i, values)]; p != nil {
			return p, i, ""
		}
		if ruleIndex < 0 {
			ruleIndex = i
			example = strings.Join(values, " and ")
		}
	}

	if ruleIndex < 0 {
		example = describeResource(resource)
	}
	return nil, ruleIndex, example
}

// appendValues appends the values of the sources of r, up to the first that is missing.
func (r Rule) appendValues(values []string, resource pcommon.Map, sender netip.Addr) []string {
	for _, s := range r {
		value := ""
		if s.Connection && sender.IsValid() {
			value = sender.String()
		} else if !s.Connection {
			value = getAttribute(resource, s.Name)
		}
		if value == "" {
			break
		}
		values = append(values, value)
	}
	return values
}

// describeResource names the attributes of a resource, for Usage.Example.
func describeResource(resource pcommon.Map) string {
	var names []string
	for name := range resource.All() {
		names = append(names, name)
	}

	if len(names) == 0 {
		return "a resource without attributes"
	}
	return "a resource with " + strings.Join(names, ", ")
}

// addLocked adds the attributes of p and of the container that the resource names.
func (t *Table) addLocked(resource pcommon.Map, p *podInfo) {
	putAllIfAbsent(resource, p.attributes)
	putAllIfAbsent(resource, t.related[objectKey("replicaset", p.namespace+"/"+p.replicaSet)])
	putAllIfAbsent(resource, t.related[objectKey("namespace", p.namespace)])
	putAllIfAbsent(resource, t.related[objectKey("node", p.node)])

	name := getAttribute(resource, containerName)
	id := getAttribute(resource, containerID)
	for _, c := range p.containers {
		hasID := c.id != "" && id == c.id
		if len(p.containers) == 1 || name == c.name || hasID {
			putAllIfAbsent(resource, c.attributes)
			if _, has := resource.Get(imageDigests); !has && c.digest != "" {
				resource.PutEmptySlice(imageDigests).AppendEmpty().SetStr(c.digest)
			}
			return
		}
	}
}

// putAllIfAbsent adds the attributes that a resource lacks.
func putAllIfAbsent(resource pcommon.Map, attributes map[string]string) {
	for name, value := range attributes {
		putIfAbsent(resource, name, value)
	}
}

func putIfAbsent(resource pcommon.Map, name, value string) {
	if _, has := resource.Get(name); !has {
		resource.PutStr(name, value)
	}
}

// Usage returns the number of pods, the lookup counts of each rule, and the counts for resources
// that no rule applies to.
func (t *Table) Usage() (pods int, rules []Usage, none Usage) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return len(t.pods), append(rules, t.rules...), t.unmatched
}
