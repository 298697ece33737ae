package kafkastats

import (
	"context"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/divvy-collector/divvy/internal/discovery/zookeeper"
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
	client, err := zookeeper.Open(ctx, s.config.ZooKeepers, zooKeeperSessionTimeout, s.config.Dial)
	if err != nil {
		return err
	}
	defer client.Close()
	groups, err := client.ListChildren("/consumers")
	if err != nil {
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

func (s *scrape) collectZooKeeperGroup(client *zookeeper.Client, group string) error {
	root := "/consumers/" + group + "/offsets"
	topics, err := client.ListChildren(root)
	if err != nil {
		return err
	}
	for _, topic := range topics {
		for id, newest := range s.newest[topic] {
			name := strconv.Itoa(int(id))
			data, err := client.ReadData(root + "/" + topic + "/" + name)
			if err != nil {
				return err
			}
			if offset, err := strconv.ParseInt(string(data), 10, 64); err == nil && offset > 0 {
				s.emit(zooKeeperLag, float64(newest-offset), group, topic, name)
			}
		}
	}
	return nil
}
