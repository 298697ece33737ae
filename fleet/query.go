package fleet

import (
	"cmp"
	"errors"
	"math"
	"strings"

	"github.com/divvy-collector/divvy/cluster/owner"
)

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

// CompareBool puts false first.
func CompareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// defaultLimit is the page length for a query without a limit.
const defaultLimit = 50

// NormalizeRange applies the default of limit, and caps both numbers so that their sum is an int.
func NormalizeRange(offset, limit int) (int, int, error) {
	if offset < 0 || limit < 0 {
		return 0, 0, errors.New("offset and limit must not be negative")
	}
	const most = math.MaxInt / 4
	return min(offset, most), min(cmp.Or(limit, defaultLimit), most), nil
}

// ContainsFold reports whether text contains substr, ignoring case. substr must be lower case.
func ContainsFold(text, substr string) bool {
	if len(text) < len(substr) {
		return false
	}
	return strings.Contains(strings.ToLower(text), substr)
}
