package kubernetes

import (
	"fmt"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/kube/operator"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// maxListedInvalid is the maximum number of invalid objects in the health message.
const maxListedInvalid = 3

// Health reports errors from the API server and lists invalid objects. An invalid object does not
// affect other objects, so it does not make the component unhealthy.
func (f *operatorScraper) Health() component.Health {
	h := component.Health{State: component.Healthy, Message: "reading " + string(f.kind)}
	if err := f.engine.Health(); err != nil {
		h.State, h.Message = component.Unhealthy, err.Error()
	} else if f.engine.Synced() {
		h.Message = summariseObjects(string(f.kind), f.listObjects())
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if h.State != f.health.State || h.Message != f.health.Message {
		h.Since = time.Now()
		f.health = h
	}
	return f.health
}

// summariseObjects returns a message that counts the objects and lists the invalid ones.
func summariseObjects(kind string, objects []operator.ObjectStatus) string {
	var invalid []string
	for _, o := range objects {
		if o.Err != nil {
			invalid = append(invalid, o.Namespace+"/"+o.Name)
		}
	}
	text := fmt.Sprintf("following %d %s", len(objects), kind)
	switch n := len(invalid); {
	case n == 0:
		return text
	case n > maxListedInvalid:
		return fmt.Sprintf("%s, %d of them invalid: %s and %d more", text, n, strings.Join(invalid[:maxListedInvalid], ", "), n-maxListedInvalid)
	default:
		return fmt.Sprintf("%s, %d of them invalid: %s", text, n, strings.Join(invalid, ", "))
	}
}
