package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/divvy-collector/divvy/cluster/member"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// componentKind is the kind of the requests between the instances of a component. A request is the
// ID of the component, a zero byte, and its content. A response is one of the bytes below, and its
// content.
const componentKind = "component"

const (
	componentIsMissing byte = iota
	componentHasAnswered
)

var componentRequests = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// connectComponents lets the components of this node answer those of its peers, and returns the
// function that sends their own requests. It returns nil without a cluster.
func (m *clusterMember) connectComponents() func(ctx context.Context, node, id string, request []byte) ([]byte, error) {
	if m.node == nil {
		return nil
	}
	m.node.Answer(componentKind, m.answerComponent)
	return m.askComponent
}

func (m *clusterMember) askComponent(ctx context.Context, node, id string, request []byte) ([]byte, error) {
	body := componentRequests.Get().(*bytes.Buffer)
	body.Reset()
	body.WriteString(id)
	body.WriteByte(0)
	body.Write(request)

	response, err := m.node.Ask(ctx, node, componentKind, body.Bytes())
	if err == nil { // after a failure, the HTTP client may still read the body
		componentRequests.Put(body)
	}
	return decodeComponentResponse(response, err)
}

// decodeComponentResponse returns component.ErrNoComponent only if the response proves it.
func decodeComponentResponse(response []byte, err error) ([]byte, error) {
	switch {
	case errors.Is(err, member.ErrUnknownKind): // a node of Alloy
		return nil, component.ErrNoComponent
	case err != nil:
		return nil, err
	case len(response) == 0:
		return nil, errors.New("the response is empty")
	case response[0] == componentIsMissing:
		return nil, component.ErrNoComponent
	}
	return response[1:], nil
}

// answerComponent passes a request to its component. Like a backlog, it may lead to data that is
// sent with this node's credentials, so the sender must be a member.
func (m *clusterMember) answerComponent(ctx context.Context, from string, body []byte) ([]byte, error) {
	if !m.node.Reaches(from) {
		return nil, fmt.Errorf("%.100q is not a member of this cluster", from)
	}
	id, request, ok := bytes.Cut(body, []byte{0})
	if !ok {
		return nil, errors.New("the request names no component")
	}

	response, err := m.inventory.pipeline.Answer(ctx, string(id), from, request)
	switch {
	case errors.Is(err, component.ErrNoComponent):
		return []byte{componentIsMissing}, nil
	case err != nil:
		return nil, err
	}
	return append([]byte{componentHasAnswered}, response...), nil
}
