package main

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
func (c *Collector) shareBacklogs() func(ctx context.Context, node, component string, request []byte) error {
	if c.node == nil || c.cfg.Cluster.ShareBacklog == "off" {
		return nil
	}
	c.node.Answer(backlogKind, c.receiveBacklog)
	return func(ctx context.Context, node, component string, request []byte) error {
		_, err := c.node.Ask(ctx, node, backlogKind, slices.Concat([]byte(component), []byte{0}, request))
		return err
	}
}

// receiveBacklog stores a part of a backlog. The data will be sent with this node's credentials,
// so the sender must be a member, in addition to the checks of all cluster routes.
func (c *Collector) receiveBacklog(ctx context.Context, from string, body []byte) ([]byte, error) {
	if !c.node.Reaches(from) {
		return nil, fmt.Errorf("%.100q is not a member of this cluster", from)
	}
	component, request, ok := bytes.Cut(body, []byte{0})
	if !ok {
		return nil, errors.New("the request names no component")
	}
	return nil, c.pipeline.ReceiveBacklog(ctx, string(component), request)
}
