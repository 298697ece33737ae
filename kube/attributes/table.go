package attributes

import (
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// A Table knows pods by what Rules find them by. Any number of goroutines may use it.
type Table struct {
	wanted Wanted

	mu     sync.RWMutex
	pods   map[types.UID]*pod
	byKey  map[string]*pod              // see key
	around map[string]map[string]string // attributes by kind and name of an object: see place
	rules  []Usage
	lost   Usage // resources that no rule applies to
}

// A Usage counts what became of resources.
type Usage struct {
	Rule    string
	Found   int64
	Missed  int64
	Example string // of those that were missed
}

// NewTable returns an empty Table.
func NewTable(w Wanted) *Table {
	if len(w.Rules) == 0 {
		w.Rules = DefaultRules()
	}
	t := &Table{wanted: w, pods: map[types.UID]*pod{}, byKey: map[string]*pod{}, around: map[string]map[string]string{}}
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

// key returns how a pod is found by the rule of that number.
func key(rule int, values []string) string {
	return strconv.Itoa(rule) + "\x00" + strings.Join(values, "\x00")
}

// keys returns every key of p.
func (t *Table) keys(p *pod) (list []string) {
	for i, rule := range t.wanted.Rules {
		combined := [][]string{nil}
		for _, s := range rule {
			var next [][]string
			for _, value := range p.values(s) {
				for _, before := range combined {
					next = append(next, append(before[:len(before):len(before)], value))
				}
			}
			combined = next
		}
		for _, values := range combined {
			list = append(list, key(i, values))
		}
	}
	return list
}

// values returns what a resource of p may have there.
func (p *pod) values(s Source) (list []string) {
	switch {
	case s.Connection, s.IsIP, s.Name == podIP:
		if p.shares || p.all[podIP] == "" {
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

// Put adds a pod, or replaces what was known of it.
func (t *Table) Put(from *corev1.Pod) {
	if !t.wanted.counts(from) {
		return
	}
	p := t.wanted.pod(from)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.dropLocked(from.UID)
	t.pods[from.UID] = p
	for _, k := range t.keys(p) {
		if last := t.byKey[k]; last == nil || !last.gone.IsZero() || from.DeletionTimestamp == nil {
			t.byKey[k] = p
		}
	}
}

// Remove says that a pod is gone. It is known for a while, since data may be under way.
func (t *Table) Remove(uid types.UID, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.pods[uid]; p != nil {
		p.gone = now
	}
}

// Forget drops pods that are gone for long.
func (t *Table) Forget(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for uid, p := range t.pods {
		if !p.gone.IsZero() && now.Sub(p.gone) >= t.wanted.Grace {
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
	for _, k := range t.keys(p) {
		if t.byKey[k] == p {
			delete(t.byKey, k)
		}
	}
}

// place names an object that pods are in or of.
func place(kind, name string) string { return kind + "/" + name }

// PutAround sets the attributes that pods have of a namespace, a node or a replica set; nil
// if that is gone.
func (t *Table) PutAround(kind, name string, attributes map[string]string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(attributes) == 0 {
		delete(t.around, place(kind, name))
		return
	}
	t.around[place(kind, name)] = attributes
}

// Annotate adds to a resource what is known of its pod. Sender is the address that it came
// from, if that is known.
func (t *Table) Annotate(resource pcommon.Map, sender netip.Addr) {
	t.mu.RLock()
	p, rule, example := t.findLocked(resource, sender)
	if p != nil {
		t.addLocked(resource, p)
	}
	fill(resource, t.around[place("cluster", "")])
	fill(resource, t.around[place("namespace", text(resource, namespaceName))])
	fill(resource, t.around[place("node", text(resource, nodeName))])
	t.mu.RUnlock()
	if rule >= 0 && t.wanted.Rules[rule].connected() {
		NoteSender(resource, sender)
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	usage := &t.lost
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

// NoteSender adds the address of the pod to its resource.
func NoteSender(resource pcommon.Map, sender netip.Addr) { put(resource, podIP, sender.String()) }

// connected reports whether r looks at the sender's address.
func (r Rule) connected() bool {
	for _, s := range r {
		if s.Connection {
			return true
		}
	}
	return false
}

// text returns an attribute; "" if it is not there.
func text(resource pcommon.Map, name string) string {
	if v, ok := resource.Get(name); ok {
		return v.AsString()
	}
	return ""
}

// findLocked returns the pod of a resource and the rule that found it. Without a pod it
// returns the first rule that applies, or -1, and an example of what is not known.
func (t *Table) findLocked(resource pcommon.Map, sender netip.Addr) (p *pod, by int, example string) {
	by = -1
	for i, rule := range t.wanted.Rules {
		values := make([]string, 0, len(rule))
		for _, s := range rule {
			value := ""
			if s.Connection && sender.IsValid() {
				value = sender.String()
			} else if !s.Connection {
				value = text(resource, s.Name)
			}
			if value == "" {
				break
			}
			values = append(values, value)
		}
		if len(values) < len(rule) {
			continue
		}
		if p := t.byKey[key(i, values)]; p != nil {
			return p, i, ""
		}
		if by < 0 {
			by, example = i, strings.Join(values, " and ")
		}
	}
	if by < 0 {
		var names []string
		for name := range resource.All() {
			names = append(names, name)
		}
		example = "a resource with " + strings.Join(names, ", ")
		if len(names) == 0 {
			example = "a resource without attributes"
		}
	}
	return nil, by, example
}

// addLocked adds what is known of p, and of the container that the resource names.
func (t *Table) addLocked(resource pcommon.Map, p *pod) {
	fill(resource, p.attributes)
	fill(resource, t.around[place("replicaset", p.namespace+"/"+p.replicas)])
	fill(resource, t.around[place("namespace", p.namespace)])
	fill(resource, t.around[place("node", p.node)])
	name, id := text(resource, containerName), text(resource, containerID)
	for _, c := range p.containers {
		if len(p.containers) == 1 || name == c.name || c.id != "" && id == c.id {
			fill(resource, c.attributes)
			if _, has := resource.Get(imageDigests); !has && c.digest != "" {
				resource.PutEmptySlice(imageDigests).AppendEmpty().SetStr(c.digest)
			}
			return
		}
	}
}

// fill adds the attributes that a resource lacks.
func fill(resource pcommon.Map, attributes map[string]string) {
	for name, value := range attributes {
		put(resource, name, value)
	}
}

func put(resource pcommon.Map, name, value string) {
	if _, has := resource.Get(name); !has {
		resource.PutStr(name, value)
	}
}

// Usage returns how many pods are known, and what became of resources by the rules and
// without one.
func (t *Table) Usage() (pods int, rules []Usage, none Usage) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return len(t.pods), append(rules, t.rules...), t.lost
}
