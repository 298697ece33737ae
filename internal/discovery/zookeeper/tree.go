package zookeeper

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/go-zookeeper/zk"
	"github.com/prometheus/common/model"
)

// maxPathBytes bounds the depth of a tree, and so the recursion that reads it.
const maxPathBytes = 4096

// A tree is a copy of watched nodes. Each has one watch on its data and one on its children; a
// watch fires once, and reading sets it again.
type tree struct {
	conn  *zk.Conn
	parse memberParser
	nodes map[string]model.LabelSet // by path; nil if the data is not a member, as in a parent node
}

func newTree(conn *zk.Conn, parse memberParser) *tree {
	return &tree{conn: conn, parse: parse, nodes: map[string]model.LabelSet{}}
}

func (t *tree) hasNode(path string) bool {
	_, ok := t.nodes[path]
	return ok
}

// addNode reads path and its descendants, unless the tree has it or it does not exist.
func (t *tree) addNode(path string) error {
	if t.hasNode(path) {
		return nil
	}
	if len(path) > maxPathBytes {
		return fmt.Errorf("the path %.100s… is longer than %d bytes", path, maxPathBytes)
	}
	if err := t.readData(path); err != nil || !t.hasNode(path) {
		return err
	}
	return t.readChildren(path)
}

func (t *tree) readData(path string) error {
	data, _, _, err := t.conn.GetW(path)
	if err != nil {
		return t.handleReadError(path, err)
	}
	t.nodes[path] = t.parse(data, path)
	return nil
}

// readChildren adds the new children of path. A deleted child is removed by its own event.
func (t *tree) readChildren(path string) error {
	children, _, _, err := t.conn.ChildrenW(path)
	if err != nil {
		return t.handleReadError(path, err)
	}
	for _, name := range children {
		if err := t.addNode(strings.TrimSuffix(path, "/") + "/" + name); err != nil {
			return err
		}
	}
	return nil
}

// handleReadError removes a node that does not exist, and returns any other error.
func (t *tree) handleReadError(path string, err error) error {
	if errors.Is(err, zk.ErrNoNode) {
		delete(t.nodes, path)
		return nil
	}
	return fmt.Errorf("%s: %w", path, err)
}

func (t *tree) applyEvent(event zk.Event) error {
	if !t.hasNode(event.Path) {
		return nil
	}
	switch event.Type {
	case zk.EventNodeDataChanged:
		return t.readData(event.Path)
	case zk.EventNodeChildrenChanged:
		return t.readChildren(event.Path)
	case zk.EventNodeDeleted:
		// The node may have been created again, and its parent read already.
		delete(t.nodes, event.Path)
		return t.addNode(event.Path)
	}
	return nil
}

// listTargets returns the targets in the order of their paths.
func (t *tree) listTargets() []model.LabelSet {
	var targets []model.LabelSet
	for _, path := range slices.Sorted(maps.Keys(t.nodes)) {
		if target := t.nodes[path]; target != nil {
			targets = append(targets, target)
		}
	}
	return targets
}
