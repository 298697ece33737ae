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
func (s *operatorScraper) Health() component.Health {
	h := component.Health{State: component.Healthy, Message: "reading " + string(s.kind)}
	if err := s.engine.Health(); err != nil {
		h.State = component.Unhealthy
		h.Message = err.Error()
	} else if s.engine.Synced() {
		h.Message = summariseObjects(string(s.kind), s.listObjects())
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if h.State != s.health.State || h.Message != s.health.Message {
		h.Since = time.Now()
		s.health = h
	}
	return s.health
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
		return fmt.Sprintf("%s, %d of them invalid: %s and %d more",
			text, n, strings.Join(invalid[:maxListedInvalid], ", "), n-maxListedInvalid)
	default:
		return fmt.Sprintf("%s, %d of them invalid: %s", text, n, strings.Join(invalid, ", "))
	}
}
