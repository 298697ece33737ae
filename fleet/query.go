package fleet

import "github.com/divvy-collector/divvy/cluster/owner"

// A DroppedQuery searches the targets that rules drop.
type DroppedQuery struct {
	Text  string `json:"text"`  // see selector.ParseSearch
	Limit int    `json:"limit"` // maximum number of targets from each node

	// WithMonitors includes the rules of prometheus.operator.*, whose jobs drop most targets.
	WithMonitors bool `json:"withMonitors,omitempty"`
}

// A LogQuery selects log sources.
type LogQuery struct {
	Text          string // part of a source's name
	Component     string // ID; "": all
	Node          string // "": all
	State         string // failing, behind, current or closed; "": all
	Offset, Limit int    // Limit 0: 50
}

// A TargetQuery selects placements.
type TargetQuery struct {
	Text          string    // part of a URL or of a label's value
	Matchers      string    // label selector as in PromQL: {job="a",env=~"p.*"}
	Component     string    // ID; "": all
	Owner         string    // node; "": all
	Health        string    // unknown, up or down; "": all
	Sort          string    // url (default), owner, health, duration or samples; a leading - reverses the order
	URL           string    // exact URL of the target; "": any
	Key           owner.Key // of the target; 0: any
	Offset, Limit int       // Limit 0: 50

	ByJob bool `json:",omitempty"` // count the targets of each job, and sort equal ones by job
}
