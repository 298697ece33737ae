package zookeeper

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"net"
	"path"
	"slices"
	"sync"

	"github.com/go-zookeeper/zk"
)

const (
	opGetData      = 4
	opGetChildren2 = 12
)

// A fakeServer implements reads and watches of ZooKeeper for one client at a time, over pipes.
type fakeServer struct {
	mu       sync.Mutex
	nodes    map[string]string
	watches  map[watch]bool
	conn     net.Conn
	outbox   chan []byte
	sent     int            // frames on all connections
	replaced map[int][]byte // bytes to send in place of the frame with that number
	down     bool
}

type watch struct {
	path string
	op   int
}

func encodeFrame(fields ...any) []byte {
	var b []byte
	for _, field := range fields {
		switch v := field.(type) {
		case int:
			b = binary.BigEndian.AppendUint32(b, uint32(v))
		case string:
			b = append(binary.BigEndian.AppendUint32(b, uint32(len(v))), v...)
		case []byte:
			b = append(b, v...)
		}
	}
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...)
}

func (s *fakeServer) dial(context.Context, string, string) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.down {
		return nil, errors.New("connection refused")
	}
	client, server := net.Pipe()
	outbox, closed := make(chan []byte, 10000), make(chan struct{})
	s.conn = server
	s.outbox = outbox
	s.watches = map[watch]bool{}
	go func() {
		defer close(closed)
		s.serve(server)
	}()
	go func() {
		for {
			select {
			case frame := <-outbox:
				_, _ = server.Write(frame)
			case <-closed:
				return
			}
		}
	}()
	return client, nil
}

func (s *fakeServer) serve(conn net.Conn) {
	for first := true; ; first = false {
		var size uint32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		request := make([]byte, size)
		if _, err := io.ReadFull(conn, request); err != nil {
			return
		}
		s.mu.Lock()
		if first {
			s.sendLocked(encodeFrame(0, 10000, 0, 1, "0123456789abcdef"))
		} else {
			s.sendLocked(s.respondLocked(readInt32(request), readInt32(request[4:]), request[8:]))
		}
		s.mu.Unlock()
	}
}

func (s *fakeServer) respondLocked(id, op int, body []byte) []byte {
	if op != opGetData && op != opGetChildren2 {
		return encodeFrame(id, 0, 0, 0)
	}
	name := string(body[4 : len(body)-1])
	data, ok := s.nodes[name]
	if !ok {
		return encodeFrame(id, 0, 0, -101)
	}
	s.watches[watch{name, op}] = true
	stat := make([]byte, 68)
	if op == opGetData {
		return encodeFrame(id, 0, 0, 0, data, stat)
	}
	var children []any
	for _, child := range slices.Sorted(maps.Keys(s.nodes)) {
		if path.Dir(child) == name && child != name {
			children = append(children, path.Base(child))
		}
	}
	return encodeFrame(slices.Concat([]any{id, 0, 0, 0, len(children)}, children, []any{stat})...)
}

func (s *fakeServer) sendLocked(frame []byte) {
	if other, ok := s.replaced[s.sent]; ok {
		frame = other
	}
	s.sent++
	s.outbox <- frame
}

func (s *fakeServer) notifyLocked(event zk.EventType, name string, ops ...int) {
	watched := false
	for _, op := range ops {
		watched = watched || s.watches[watch{name, op}]
		delete(s.watches, watch{name, op})
	}
	if watched {
		s.sendLocked(encodeFrame(-1, -1, -1, 0, int(event), 3, name))
	}
}

// setNode creates or changes a node whose parent exists.
func (s *fakeServer) setNode(name, data string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.nodes[name]; ok {
		s.notifyLocked(zk.EventNodeDataChanged, name, opGetData)
	} else {
		s.notifyLocked(zk.EventNodeChildrenChanged, path.Dir(name), opGetChildren2)
	}
	s.nodes[name] = data
}

// deleteNode deletes a node without children.
func (s *fakeServer) deleteNode(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.nodes, name)
	s.notifyLocked(zk.EventNodeDeleted, name, opGetData, opGetChildren2)
	s.notifyLocked(zk.EventNodeChildrenChanged, path.Dir(name), opGetChildren2)
}

// setDown closes the connection, and sets whether new ones are refused.
func (s *fakeServer) setDown(down bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down = down
	if s.conn != nil {
		_ = s.conn.Close()
	}
}
