package relay

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"

	"github.com/gomodule/redigo/redis"
)

const (
	redisSlots    = 16384 // the client indexes an array of this size without a check
	maxRedisNodes = 2000  // twice the largest cluster size that Redis recommends
)

// redisNodes has a port for each node that a reply has named. The ports close with the last
// client, which is at the end of a scrape.
type redisNodes struct {
	parent context.Context
	listen func(ctx context.Context, node string) (string, error)

	mu      sync.Mutex
	clients int
	ports   map[string]nodePort // by the address of the node
}

type nodePort struct {
	address string
	close   context.CancelFunc
}

func (n *redisNodes) addClient() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.clients++
}

func (n *redisNodes) removeClient() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.clients--; n.clients == 0 {
		for _, port := range n.ports {
			port.close()
		}
		n.ports = nil
	}
}

// openPort returns the address at which a client reaches a node.
func (n *redisNodes) openPort(node string) (string, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if port, ok := n.ports[node]; ok {
		return port.address, nil
	}
	if len(n.ports) == maxRedisNodes {
		return "", fmt.Errorf("the cluster has more than %d nodes", maxRedisNodes)
	}
	ctx, cancel := context.WithCancel(n.parent)
	address, err := n.listen(ctx, node)
	if err != nil {
		cancel()
		return "", err
	}
	if n.ports == nil {
		n.ports = map[string]nodePort{}
	}
	n.ports[node] = nodePort{address, cancel}
	return address, nil
}

// replaceAddresses rewrites the node addresses in a redirection or a CLUSTER SLOTS reply to ports
// of the relay.
func (n *redisNodes) replaceAddresses(reply []byte, isSlots bool) ([]byte, error) {
	switch {
	case reply[0] == '-':
		return n.replaceRedirection(reply)
	case isSlots:
		return n.replaceSlots(reply)
	}
	return reply, nil
}

// replaceRedirection changes an error such as "MOVED 3999 10.0.0.1:6381".
func (n *redisNodes) replaceRedirection(reply []byte) ([]byte, error) {
	words := strings.Fields(string(reply[1:]))
	if len(words) != 3 || words[0] != "MOVED" && words[0] != "ASK" {
		return reply, nil
	}
	if slot, err := strconv.Atoi(words[1]); err != nil || slot < 0 || slot >= redisSlots {
		return nil, fmt.Errorf("a redirection names the invalid slot %.20q", words[1])
	}
	colon := strings.LastIndexByte(words[2], ':') // an IPv6 address has no brackets
	address, err := n.openPort(net.JoinHostPort(strings.Trim(words[2][:max(colon, 0)], "[]"), words[2][colon+1:]))
	return fmt.Appendf(nil, "-%s %s %s\r\n", words[0], words[1], address), err
}

var errInvalidSlots = errors.New("the reply to CLUSTER SLOTS is invalid")

// replaceSlots changes a list of ranges. The result lacks the replicas, which the client does not use.
//
//	[first slot, last slot, [host, port, ...] of the primary, replicas...]
func (n *redisNodes) replaceSlots(reply []byte) ([]byte, error) {
	ranges, err := redis.Values(decodeValue(reply))
	if err != nil {
		return nil, errInvalidSlots
	}
	result := fmt.Appendf(nil, "*%d\r\n", len(ranges))
	for _, item := range ranges {
		first, last, node, err := decodeRange(item)
		if err != nil || first < 0 || last < first || last >= redisSlots {
			return nil, errInvalidSlots
		}
		address, err := n.openPort(node)
		if err != nil {
			return nil, err
		}
		host, port, _ := net.SplitHostPort(address)
		result = fmt.Appendf(result, "*3\r\n:%d\r\n:%d\r\n*2\r\n$%d\r\n%s\r\n:%s\r\n", first, last, len(host), host, port)
	}
	return result, nil
}

func decodeRange(item any) (first, last int, node string, err error) {
	var primary []any
	var host string
	var port int
	values, err := redis.Values(item, nil)
	if err == nil {
		_, err = redis.Scan(values, &first, &last, &primary)
	}
	if err == nil {
		_, err = redis.Scan(primary, &host, &port)
	}
	return first, last, net.JoinHostPort(host, strconv.Itoa(port)), err
}
