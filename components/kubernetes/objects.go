package kubernetes

import (
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/kube/operator"
)

// operatorDebug is the debug information on the component's page.
type operatorDebug struct {
	Objects []objectDebug `alloy:"crds,block,optional"`
	Targets []targetDebug `alloy:"targets,block,optional"`
}

// objectDebug holds the reconcile status of one object and the URL of its scrape configurations.
type objectDebug struct {
	Namespace     string    `alloy:"namespace,attr"`
	Name          string    `alloy:"name,attr"`
	LastReconcile time.Time `alloy:"last_reconcile,attr,optional"`
	Err           string    `alloy:"reconcile_error,attr,optional"`
	ConfigsURL    string    `alloy:"scrape_configs_url,attr,optional"`
}

// targetDebug is one target with the result of its last scrape by this node.
type targetDebug struct {
	Job      string            `alloy:"job,attr"`
	URL      string            `alloy:"url,attr"`
	Health   string            `alloy:"health,attr"`
	Labels   map[string]string `alloy:"labels,attr"`
	LastErr  string            `alloy:"last_error,attr,optional"`
	Last     time.Time         `alloy:"last_scrape,attr,optional"`
	Duration time.Duration     `alloy:"last_scrape_duration,attr,optional"`
}

// DebugInfo shows the objects, invalid ones first, and the targets.
func (s *operatorScraper) DebugInfo() any {
	var d operatorDebug
	for _, o := range s.listObjects() {
		object := objectDebug{Namespace: o.Namespace, Name: o.Name, LastReconcile: o.LastReconcile}
		if o.Err != nil {
			object.Err = o.Err.Error()
		}
		if o.Jobs > 0 {
			object.ConfigsURL = s.env.HTTPPath + configsPath + o.Namespace + "/" + o.Name
		}
		d.Objects = append(d.Objects, object)
	}
	slices.SortStableFunc(d.Objects, func(a, b objectDebug) int { return compareErrorsFirst(a.Err, b.Err) })

	for _, t := range s.pools.Targets() {
		d.Targets = append(d.Targets, targetDebug{
			Job:      t.Job,
			URL:      t.URL,
			Health:   t.Health,
			Labels:   t.Labels.Map(),
			LastErr:  t.Err,
			Last:     t.At,
			Duration: t.Duration,
		})
	}
	return d
}

// compareErrorsFirst orders non-empty error texts before empty ones.
func compareErrorsFirst(a, b string) int {
	switch {
	case (a == "") == (b == ""):
		return 0
	case a != "":
		return -1
	}
	return 1
}

// listObjects returns the status of every object, including the errors of its scrape pools.
func (s *operatorScraper) listObjects() []operator.ObjectStatus {
	objects := s.engine.Objects()
	errs := s.pools.Errs()
	if len(errs) == 0 {
		return objects
	}

	type name struct{ namespace, name string }
	invalid := map[name][]error{}
	for _, j := range s.jobs.latestJobs() {
		if err := errs[j.Name]; err != nil {
			n := name{j.Namespace, j.Object}
			invalid[n] = append(invalid[n], err)
		}
	}

	for i, o := range objects {
		objects[i].Err = errors.Join(append([]error{o.Err}, invalid[name{o.Namespace, o.Name}]...)...)
	}
	return objects
}

// configsPath is the path at which Handler serves the scrape configurations of an object.
const configsPath = "scrapeConfig/"

// Handler shows the scrape configurations of an object as YAML, with secrets
// hidden, at /scrapeConfig/<namespace>/<name>.
func (s *operatorScraper) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /"+configsPath+"{namespace}/{name}", func(w http.ResponseWriter, r *http.Request) {
		text, err := s.engine.ScrapeConfig(r.PathValue("namespace"), r.PathValue("name"))
		if err != nil {
			http.Error(w, err.Error(), http.StatusNotFound)
			return
		}

		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		_, _ = w.Write(text)
	})
	return mux
}

// ListIdleMonitors returns why objects have no target, by namespace/name.
func (s *operatorScraper) ListIdleMonitors() map[string]string {
	idle := map[string]string{}
	for _, o := range s.listObjects() {
		reason := "matches nothing: check its selector, namespaces and port"
		if o.Err != nil {
			reason = "is invalid: " + o.Err.Error()
		}
		idle[o.Namespace+"/"+o.Name] = reason
	}

	for _, j := range s.jobs.copyLatest() {
		if len(j.Targets) > 0 {
			delete(idle, j.Namespace+"/"+j.Object)
		}
	}
	return idle
}
