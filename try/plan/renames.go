package plan

import (
	"regexp"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/account"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// The paths of the arguments that give a writer another receiver, and another account or set of endpoints.
var (
	urlArgument     = regexp.MustCompile(`^endpoint > url$|^(client > )?endpoint$|_endpoint$|^brokers$|^port$`)
	accountArgument = regexp.MustCompile(`header|tenant|auth|token|cert|sigv4|azuread|google_iam|topic`)
)

// listSuccessors returns the new components that replace old. Only a single one is sure to get its stored data.
func (g graph) listSuccessors(old *Component) (list []*Component) {
	for id, c := range g {
		if c.predecessor == old && id != old.ID {
			list = append(list, c)
		}
	}
	return list
}

// followsRename reports whether c, the new version of old, takes over q under another name or URL. Nodes decide by
// the values of the settings, so they may move a queue for which this is false.
func followsRename(q status.Endpoint, old, c *Component) bool {
	changesAccount := slices.ContainsFunc(c.edits, func(e edit) bool { return accountArgument.MatchString(e.path) })
	if changesAccount || c.isUnknown || !slices.Equal(old.Tenants, c.Tenants) {
		return false
	}

	changesURL := slices.ContainsFunc(c.edits, func(e edit) bool { return urlArgument.MatchString(e.path) })
	switch {
	case c.lacksURL:
		changesURL = changesURL || c.ID != findRoot(c.ID) // the arguments of its module may have changed
	case strings.HasSuffix(c.Kind, "write"):
		changesURL = !slices.Contains(c.urls, q.URL)
	}

	latest := deliver.Answer{Outcome: deliver.Failed, Failure: q.Failure, Text: q.Err}
	isCorrection := q.Err != "" && !c.lacksURL && account.FindFault(latest, q.Sent > 0) != account.NoFault
	return !changesURL || isCorrection
}
