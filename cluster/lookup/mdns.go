package lookup

import (
	"cmp"
	"errors"
	"fmt"
	"log"
	"net"
	"strconv"
	"time"

	"github.com/hashicorp/mdns"
)

// maxMDNSInstances limits the result of a query. The library drops further instances.
const maxMDNSInstances = 10000

// An mdnsProvider finds the instances of a service by multicast DNS. It has the keys of
// go-discover's provider, which reads the instances while the library still changes them.
type mdnsProvider struct{}

// Addrs implements Provider.
func (mdnsProvider) Addrs(keys map[string]string, _ *log.Logger) (addresses []string, err error) {
	timeout, timeoutErr := time.ParseDuration(cmp.Or(keys["timeout"], "5s"))
	useV4, v4Err := strconv.ParseBool(cmp.Or(keys["v4"], "true"))
	useV6, v6Err := strconv.ParseBool(cmp.Or(keys["v6"], "true"))
	if err := errors.Join(timeoutErr, v4Err, v6Err); err != nil {
		return nil, fmt.Errorf("parse timeout, v4 and v6: %w", err)
	}
	if keys["service"] == "" {
		return nil, errors.New("the key service is missing: write for example service=_divvy._tcp")
	}

	instances := make(chan *mdns.ServiceEntry, maxMDNSInstances)
	err = mdns.Query(&mdns.QueryParam{
		Service: keys["service"],
		Domain:  keys["domain"],
		Timeout: timeout,
		Entries: instances,
	})
	close(instances)

	for instance := range instances {
		switch port := strconv.Itoa(instance.Port); {
		case useV6 && instance.AddrV6 != nil:
			addresses = append(addresses, net.JoinHostPort(instance.AddrV6.String(), port))
		case useV4 && instance.AddrV4 != nil:
			addresses = append(addresses, net.JoinHostPort(instance.AddrV4.String(), port))
		}
	}
	return addresses, err
}
