package loadbalance

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"time"

	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/kube/watch"
)

// A KubernetesFinder finds members by the endpoints of a service.
type KubernetesFinder struct {
	API       func() (*rest.Config, error)
	Service   string
	Namespace string
	Ports     []int
	Hostnames bool // use host names, which stay the same when a pod of a StatefulSet gets a new address
	Log       *slog.Logger
}

// debounceInterval is how long changes are collected, and how often the initial list is checked for
// an error.
const debounceInterval = 200 * time.Millisecond

// Run watches the endpoints.
func (k KubernetesFinder) Run(ctx context.Context, publish func([]string, error)) {
	api, err := k.API()
	if err != nil {
		publish(nil, err)
		<-ctx.Done()
		return
	}

	set, err := watch.Open(api, k.Log)
	if err != nil {
		publish(nil, err)
		<-ctx.Done()
		return
	}
	defer set.Close()
	set.Attach(ctx)

	lease := set.Lease(watch.Key{
		Resource:  "endpointslices",
		Namespace: k.Namespace,
		Label:     discoveryv1.LabelServiceName + "=" + k.Service,
	})
	defer lease.Close()

	changed := make(chan struct{}, 1)
	notify := func() { syncs.Notify(changed) }
	_, err = lease.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(any) { notify() },
		UpdateFunc: func(any, any) { notify() },
		DeleteFunc: func(any) { notify() },
	})
	if err != nil {
		panic(fmt.Sprintf("BUG: cannot add a handler to a new watch: %v", err))
	}

	lastErr := ""
	for {
		wait := 5 * time.Second
		switch err := lease.Err(); {
		case err != nil && err.Error() != lastErr:
			lastErr = err.Error()
			publish(nil, err)
		case err == nil && lease.Seen():
			lastErr = ""
			publish(k.listAddresses(lease.GetStore().List()), nil)
			wait = time.Hour
		case err == nil:
			wait = debounceInterval // the initial list is in progress
		}

		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-time.After(wait):
			continue
		}

		select {
		case <-ctx.Done():
			return
		case <-time.After(debounceInterval):
		}
	}
}

// listAddresses returns the addresses of the ready endpoints in slices.
func (k KubernetesFinder) listAddresses(slices []any) (all []string) {
	for _, item := range slices {
		s, ok := item.(*discoveryv1.EndpointSlice)
		if !ok {
			continue
		}

		for _, e := range s.Endpoints {
			if e.Conditions.Ready != nil && !*e.Conditions.Ready {
				continue
			}

			hosts := e.Addresses
			if k.Hostnames {
				if e.Hostname == nil || *e.Hostname == "" {
					continue
				}
				hosts = []string{strings.Join([]string{*e.Hostname, k.Service, k.Namespace}, ".")}
			}

			for _, host := range hosts {
				for _, port := range k.Ports {
					all = append(all, net.JoinHostPort(host, strconv.Itoa(port)))
				}
			}
		}
	}
	return sortUnique(all)
}
