package otelcol

import (
	"context"
	"net"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/collector/config/configoptional"
	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/otel/loadbalance"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

// resolverConfig selects how members are discovered. Exactly one field is set.
type resolverConfig struct {
	Static     configoptional.Optional[staticResolver]     `mapstructure:"static"`
	DNS        configoptional.Optional[dnsResolver]        `mapstructure:"dns"`
	Kubernetes configoptional.Optional[kubernetesResolver] `mapstructure:"kubernetes"`
	CloudMap   configoptional.Optional[cloudMapResolver]   `mapstructure:"aws_cloud_map"`
	Cluster    configoptional.Optional[clusterResolver]    `mapstructure:"cluster"`
}

// countBlocks returns the number of fields that are set.
func (r resolverConfig) countBlocks() (n int) {
	for _, isSet := range []bool{
		r.Static.HasValue(), r.DNS.HasValue(), r.Kubernetes.HasValue(), r.CloudMap.HasValue(), r.Cluster.HasValue(),
	} {
		if isSet {
			n++
		}
	}
	return n
}

type staticResolver struct {
	Hostnames []string `mapstructure:"hostnames"`
}

type dnsResolver struct {
	Hostname string        `mapstructure:"hostname"`
	Port     string        `mapstructure:"port"`
	Interval time.Duration `mapstructure:"interval"`
	Timeout  time.Duration `mapstructure:"timeout"`
}

type kubernetesResolver struct {
	Service   string        `mapstructure:"service"`
	Ports     []int32       `mapstructure:"ports"`
	Timeout   time.Duration `mapstructure:"timeout"` // no effect: a watch delivers changes
	Hostnames bool          `mapstructure:"return_hostnames"`
}

type cloudMapResolver struct {
	Namespace string        `mapstructure:"namespace"`
	Service   string        `mapstructure:"service_name"`
	Interval  time.Duration `mapstructure:"interval"`
	Timeout   time.Duration `mapstructure:"timeout"`
	Health    string        `mapstructure:"health_status"`
	Port      uint16        `mapstructure:"port"`
	Owner     string        `mapstructure:"owner_account"`
}

// clusterResolver distributes data among the nodes of divvy's own cluster.
type clusterResolver struct {
	Port uint16 `mapstructure:"port"`
}

// A memberFinder keeps the members up to date until ctx is done.
type memberFinder func(ctx context.Context, to *cell.Cell[loadbalance.Members])

func (r resolverConfig) newFinder(env kinds.Env) memberFinder {
	switch {
	case r.Static.HasValue():
		return newAddressFinder(loadbalance.StaticFinder(r.Static.Get().Hostnames))
	case r.DNS.HasValue():
		d := r.DNS.Get()
		return newAddressFinder(loadbalance.DNSFinder{
			Name:    d.Hostname,
			Port:    d.Port,
			Every:   d.Interval,
			Timeout: d.Timeout,
		})
	case r.Kubernetes.HasValue():
		return newAddressFinder(r.Kubernetes.Get().newFinder(env))
	case r.CloudMap.HasValue():
		c := r.CloudMap.Get()
		return newAddressFinder(loadbalance.CloudMapFinder{
			Namespace: c.Namespace,
			Service:   c.Service,
			Health:    c.Health,
			Port:      int(c.Port),
			Owner:     c.Owner,
			Every:     c.Interval,
			Timeout:   c.Timeout,
		})
	}
	return newClusterFinder(env, strconv.Itoa(int(r.Cluster.Get().Port)))
}

// newAddressFinder returns a memberFinder that names each member by the address that f reports.
func newAddressFinder(f loadbalance.Finder) memberFinder {
	return func(ctx context.Context, to *cell.Cell[loadbalance.Members]) {
		var last loadbalance.Members
		f.Run(ctx, func(addresses []string, err error) {
			last.Err = err
			if err == nil {
				var list []owner.Member
				for _, a := range addresses {
					list = append(list, owner.Member{Name: a})
				}
				last.View = owner.NewView(list...)
			}
			to.Set(last)
		})
	}
}

// newClusterFinder returns a memberFinder for the nodes of divvy's own cluster. Each node receives
// data on port.
func newClusterFinder(env kinds.Env, port string) memberFinder {
	address := func(node string) string {
		if env.Host == nil {
			return net.JoinHostPort("127.0.0.1", port)
		}
		if host := env.Host(node); host != "" {
			return net.JoinHostPort(host, port)
		}
		return ""
	}

	return func(ctx context.Context, to *cell.Cell[loadbalance.Members]) {
		for ctx.Err() == nil {
			view, changed := env.View.Get()
			to.Set(loadbalance.Members{View: view, Address: address})

			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}
}

// newFinder returns a finder for a Kubernetes service. The namespace defaults to the namespace of
// this pod.
func (r kubernetesResolver) newFinder(env kinds.Env) loadbalance.Finder {
	service, namespace, _ := strings.Cut(r.Service, ".")
	if namespace == "" {
		namespace = "default"
		if own, err := kube.OwnNamespace(); err == nil {
			namespace = own
		}
	}

	k := loadbalance.KubernetesFinder{Service: service, Namespace: namespace, Hostnames: r.Hostnames, Log: env.Log}
	k.API = func() (*rest.Config, error) { return kube.Config{}.REST() }
	for _, port := range r.Ports {
		k.Ports = append(k.Ports, int(port))
	}
	return k
}
