package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/go-zookeeper/zk"

	"github.com/divvy-collector/divvy/exporters/connguard"
)

const (
	zooKeeperSessionTimeout = 5 * time.Second
	zooKeeperScrapeTimeout  = time.Minute // a live session has no timeout for a request
)

// collectZooKeeper emits the lag of the groups that keep their offsets in ZooKeeper, as decimal
// numbers in the nodes /consumers/GROUP/offsets/TOPIC/PARTITION.
func (s *scrape) collectZooKeeper() error {
	ctx, cancel := context.WithTimeout(s.ctx, zooKeeperScrapeTimeout)
	defer cancel()

	dial := func(network, address string, timeout time.Duration) (net.Conn, error) {
		conn, err := (&net.Dialer{Timeout: timeout}).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { _ = conn.Close() }) // the client accepts no context
		return connguard.New(conn, connguard.ZooKeeper), nil
	}
	var log zooKeeperLog
	client, _, err := zk.Connect(s.config.ZooKeepers, zooKeeperSessionTimeout, zk.WithDialer(dial), zk.WithLogger(&log), zk.WithLogInfo(false))
	if err != nil {
		return err
	}
	defer client.Close()

	err = s.collectZooKeeperGroups(client)
	if cause := log.last.Load(); err != nil && cause != nil {
		return fmt.Errorf("%w: %s", err, *cause)
	}
	return err
}

// A zooKeeperLog keeps the last message of a client, which reports the cause of a failure only there.
type zooKeeperLog struct{ last atomic.Pointer[string] }

// Printf implements zk.Logger.
func (l *zooKeeperLog) Printf(format string, args ...any) {
	l.last.Store(new(fmt.Sprintf(format, args...)))
}

func (s *scrape) collectZooKeeperGroups(client *zk.Conn) error {
	groups, _, err := client.Children("/consumers")
	if isSessionError(err) {
		return err
	}

	for _, group := range groups {
		if !utf8.ValidString(group) {
			continue
		}
		if err := s.collectZooKeeperGroup(client, group); err != nil {
			return err
		}
	}
	return nil
}

func (s *scrape) collectZooKeeperGroup(client *zk.Conn, group string) error {
	root := "/consumers/" + group + "/offsets"
	topics, _, err := client.Children(root)
	if isSessionError(err) {
		return err
	}

	for _, topic := range topics {
		for id, newest := range s.newest[topic] {
			name := strconv.Itoa(int(id))
			data, _, err := client.Get(root + "/" + topic + "/" + name)
			if isSessionError(err) {
				return err
			}

			if offset, err := strconv.ParseInt(string(data), 10, 64); err == nil && offset > 0 {
				s.emit(zooKeeperLag, float64(newest-offset), group, topic, name)
			}
		}
	}
	return nil
}

// isSessionError reports whether err concerns more than one node. A single node may be missing,
// protected by an ACL, or have a name that the client cannot request.
func isSessionError(err error) bool {
	isNodeError := errors.Is(err, zk.ErrNoNode) || errors.Is(err, zk.ErrNoAuth) || errors.Is(err, zk.ErrInvalidPath)
	return err != nil && !isNodeError
}
