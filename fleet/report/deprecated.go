package report

import "context"

// Verdict returns the text of each problem of the fleet, the worst first.
//
// Deprecated: use [Reporter.Problems].
func (r *Reporter) Verdict(ctx context.Context) []string {
	texts := []string{}
	for _, p := range r.Problems(ctx) {
		texts = append(texts, p.Text)
	}
	return texts
}
