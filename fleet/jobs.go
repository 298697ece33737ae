package fleet

import "github.com/divvy-collector/divvy/telemetry/status"

// A Job counts the targets that a node owns, or the files that it reads, with one job label in one component.
// A file is up if it is open, and a pattern without files is down.
type Job struct {
	Counts

	Name      string  `json:"name"`
	App       string  `json:"app,omitempty"` // NAMESPACE/NAME of the targets' application in Kubernetes
	Component string  `json:"component"`
	IsLog     bool    `json:"log,omitempty"`
	IsOfPod   bool    `json:"ofPod,omitempty"` // the files are those of pods or containers, and end with them
	Samples   float64 `json:"samplesPerSecond,omitempty"`
	Emptied   int     `json:"emptied,omitempty"` // targets that are up, and whose samples are all dropped by rules
}

// ListJobs returns the jobs of each node. It returns nil unless all nodes report them, which
// they do not in a baseline from before 0.6.0.
func (f *Status) ListJobs() []Job { return listJobs(f.Nodes) }

func listJobs(nodes []Node) []Job {
	list := []Job{}
	for i := range nodes {
		if nodes[i].Jobs == nil {
			return nil
		}
		list = append(list, nodes[i].Jobs...)
	}
	return list
}

// Counts holds the number of targets by health.
type Counts struct {
	Up      int `json:"up"`
	Down    int `json:"down"`
	Unknown int `json:"unknown"`
}

// Add counts n targets.
func (c *Counts) Add(health string, n int) {
	switch health {
	case status.Up:
		c.Up += n
	case status.Down:
		c.Down += n
	default:
		c.Unknown += n
	}
}

// ForHealth returns the number of targets with the given health, or the total for "".
func (c Counts) ForHealth(health string) int {
	switch health {
	case "":
		return c.Up + c.Down + c.Unknown
	case status.Up:
		return c.Up
	case status.Down:
		return c.Down
	}
	return c.Unknown
}
