package loadbalance

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
)

// A Finder publishes the host:port of all members whenever they change, until ctx is done. Each call
// of publish has a sorted list or an error. After an error the previous members remain valid.
type Finder interface {
	Run(ctx context.Context, publish func(addresses []string, err error))
}

// A StaticFinder is a static set of members.
type StaticFinder []string

// DefaultPort is the port of OTLP over gRPC.
const DefaultPort = "4317"

// Run publishes the list once.
func (l StaticFinder) Run(ctx context.Context, publish func([]string, error)) {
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

// A DNSFinder finds members by the addresses of a name.
type DNSFinder struct {
	Name, Port string
	Every      time.Duration
	Timeout    time.Duration
	Lookup     func(ctx context.Context, name string) ([]net.IPAddr, error) // nil: the system's resolver
}

// Run polls the addresses.
func (d DNSFinder) Run(ctx context.Context, publish func([]string, error)) {
	lookup := d.Lookup
	if lookup == nil {
		lookup = net.DefaultResolver.LookupIPAddr
	}

	pollMembers(ctx, d.Every, d.Timeout, publish, func(ctx context.Context) ([]string, error) {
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

// pollMembers calls lookup periodically, and publishes its errors and each changed result.
func pollMembers(
	ctx context.Context, every, timeout time.Duration,
	publish func([]string, error), lookup func(context.Context) ([]string, error),
) {
	tick := time.NewTicker(every)
	defer tick.Stop()

	var last []string
	healthy := false
	for {
		lookupCtx, cancel := context.WithTimeout(ctx, timeout)
		all, err := lookup(lookupCtx)
		cancel()

		all = sortUnique(all)
		if err != nil {
			healthy = false
			publish(nil, err)
		} else if !healthy || !slices.Equal(all, last) {
			healthy = true
			last = all
			publish(all, nil)
		}

		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// sortUnique returns a sorted copy of list without duplicates.
func sortUnique(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }
