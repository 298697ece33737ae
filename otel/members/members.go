// Package members finds those among whom telemetry is divided: by DNS, in Kubernetes or in
// AWS Cloud Map.
//
// Each way is a Finder. It publishes the addresses of all members, host:port, whenever it
// has asked or heard; if that fails it publishes the error, and the members of before hold.
package members

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
)

// A Finder publishes members until ctx is done. Who listens gets a sorted list, or an error.
type Finder interface {
	Run(ctx context.Context, publish func(addresses []string, err error))
}

// A List has always the same members.
type List []string

// DefaultPort is that of OTLP over gRPC.
const DefaultPort = "4317"

// Run publishes the list once.
func (l List) Run(ctx context.Context, publish func([]string, error)) {
	var all []string
	for _, address := range l {
		if _, _, err := net.SplitHostPort(address); err != nil {
			address = net.JoinHostPort(strings.Trim(address, "[]"), DefaultPort)
		}
		all = append(all, address)
	}
	publish(sortUnique(all), nil)
	<-ctx.Done()
}

// DNS finds members by the addresses of a name.
type DNS struct {
	Name, Port string
	Every      time.Duration
	Timeout    time.Duration
	Lookup     func(ctx context.Context, name string) ([]net.IPAddr, error) // nil: the system's
}

// Run asks for the addresses again and again.
func (d DNS) Run(ctx context.Context, publish func([]string, error)) {
	lookup := d.Lookup
	if lookup == nil {
		lookup = net.DefaultResolver.LookupIPAddr
	}
	poll(ctx, d.Every, d.Timeout, publish, func(ctx context.Context) ([]string, error) {
		found, err := lookup(ctx, d.Name)
		if err == nil && len(found) == 0 {
			err = fmt.Errorf("%s has no addresses", d.Name)
		}
		var all []string
		for _, a := range found {
			all = append(all, net.JoinHostPort(a.String(), d.Port))
		}
		return all, err
	})
}

// poll publishes what ask returns, each time when it differs.
func poll(ctx context.Context, every, timeout time.Duration, publish func([]string, error), lookup func(context.Context) ([]string, error)) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	var last []string
	for healthy := false; ; {
		lookupCtx, cancel := context.WithTimeout(ctx, timeout)
		all, err := lookup(lookupCtx)
		cancel()
		if all = sortUnique(all); err != nil {
			healthy = false
			publish(nil, err)
		} else if !healthy || !slices.Equal(all, last) {
			healthy, last = true, all
			publish(all, nil)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// sortUnique returns each of list once, in order.
func sortUnique(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }
