package ui

import (
	"context"
	"maps"
	"sync"
	"time"
)

const (
	recentItemWait = 2 * time.Second // how long a request waits for an item
	recentItemPoll = 20 * time.Millisecond
	recentItemAge  = 5 * time.Minute // how long an item is reused
)

// A recentItemCache holds a live item of each component that was asked for, so that the item does
// not change whenever the page refreshes. The zero value is ready to use.
type recentItemCache struct {
	mu    sync.Mutex
	items map[string]recentItem // by component
}

type recentItem struct {
	text string
	at   time.Time
}

// fetch returns a recent live item of a component, or "" if none arrives in time.
func (c *recentItemCache) fetch(ctx context.Context, cfg Config, id string) string {
	if text := c.load(id, cfg.Now()); text != "" {
		return text
	}

	watcher, err := cfg.Pipeline.Watch(id, 1)
	if err != nil {
		return "" // a reload has removed the component or turned live debugging off
	}
	defer watcher.Close()

	ctx, cancel := context.WithTimeout(ctx, recentItemWait)
	defer cancel()
	for ctx.Err() == nil {
		time.Sleep(recentItemPoll)
		if items, _ := watcher.Take(); len(items) > 0 {
			c.store(id, recentItem{items[0], cfg.Now()})
			return items[0]
		}
	}
	return ""
}

func (c *recentItemCache) load(id string, now time.Time) string {
	c.mu.Lock()
	defer c.mu.Unlock()

	maps.DeleteFunc(c.items, func(_ string, item recentItem) bool { return now.Sub(item.at) > recentItemAge })
	return c.items[id].text
}

func (c *recentItemCache) store(id string, item recentItem) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.items == nil {
		c.items = map[string]recentItem{}
	}
	c.items[id] = item
}
