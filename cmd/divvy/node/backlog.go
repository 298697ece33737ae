package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
)

// backlogKind is the kind of the requests that carry undelivered data. A request is the ID of a
// component, a zero byte, and a part of that component's backlog.
const backlogKind = "backlog"

// shareBacklogs lets this node take the backlogs of its peers, and returns the function that hands
// over its own. It returns nil if backlogs stay on their nodes.
func (m *clusterMember) shareBacklogs() func(ctx context.Context, node, component string, request []byte) error {
	if m.node == nil || m.cfg.ShareBacklog == "off" {
		return nil
	}

	m.node.Answer(backlogKind, m.receiveBacklog)
	return func(ctx context.Context, node, component string, request []byte) error {
		_, err := m.node.Ask(ctx, node, backlogKind, slices.Concat([]byte(component), []byte{0}, request))
		return err
	}
}

// receiveBacklog stores a part of a backlog. The data will be sent with this node's credentials,
// so the sender must be a member, in addition to the checks of all cluster routes.
func (m *clusterMember) receiveBacklog(ctx context.Context, from string, body []byte) ([]byte, error) {
	if !m.node.Reaches(from) {
		return nil, fmt.Errorf("%.100q is not a member of this cluster", from)
	}

	component, request, ok := bytes.Cut(body, []byte{0})
	if !ok {
		return nil, errors.New("the request names no component")
	}
	return nil, m.inventory.pipeline.ReceiveBacklog(ctx, string(component), request)
}
