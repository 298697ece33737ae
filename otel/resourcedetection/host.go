package resourcedetection

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"net/url"
	"os"
	"runtime"
	"strings"

	"github.com/moby/moby/client"
	"github.com/shirou/gopsutil/v4/cpu"
	"github.com/shirou/gopsutil/v4/host"
	"go.opentelemetry.io/otel/sdk/resource"
)

// detectEnv reads OTEL_RESOURCE_ATTRIBUTES, a comma-separated list of name=value pairs.
func (p *detection) detectEnv(context.Context) (attributeMap, error) {
	f := attributeMap{}
	for pair := range strings.SplitSeq(cmp.Or(p.Getenv("OTEL_RESOURCE_ATTRIBUTES"), p.Getenv("OTEL_RESOURCE")), ",") {
		if strings.TrimSpace(pair) == "" {
			continue
		}

		name, value, ok := strings.Cut(pair, "=")
		name = strings.TrimSpace(name)
		value, err := url.QueryUnescape(strings.TrimSpace(value))
		if !ok || name == "" || err != nil {
			return nil, fmt.Errorf("read OTEL_RESOURCE_ATTRIBUTES: %q is not name=value; "+
				"write a comma as %%2C and a percent sign as %%25", pair)
		}
		f[name] = value
	}
	return f, nil
}

// detectSystem queries the operating system. Only a missing host name is an error.
func (p *detection) detectSystem(ctx context.Context) (attributeMap, error) {
	name, err := resolveHostname(ctx, p.cfg.System.Sources)
	f := attributeMap{"host.name": name, "os.type": runtime.GOOS, "host.arch": runtime.GOARCH}
	if len(p.cfg.System.Switches) == 0 {
		return f, err // the other attributes are disabled by default
	}

	r, _ := resource.New(ctx, resource.WithHostID(), resource.WithOSDescription())
	for _, a := range r.Attributes() {
		f[string(a.Key)] = a.Value.AsString()
	}
	f["os.name"], _, f["os.version"], _ = host.PlatformInformationWithContext(ctx)
	f["os.build.id"], _ = host.KernelVersionWithContext(ctx)

	if list, _ := cpu.InfoWithContext(ctx); len(list) > 0 {
		c := list[0]
		maps.Copy(f, attributeMap{
			"host.cpu.vendor.id":     c.VendorID,
			"host.cpu.family":        c.Family,
			"host.cpu.model.id":      c.Model,
			"host.cpu.model.name":    c.ModelName,
			"host.cpu.stepping":      fmt.Sprint(c.Stepping),
			"host.cpu.cache.l2.size": c.CacheSize,
		})
	}

	f.addInterfaces()
	return f, err
}

// addInterfaces adds the network interfaces that are up, except for loopback.
func (m attributeMap) addInterfaces() {
	list, _ := net.Interfaces()
	for _, i := range list {
		if i.Flags&(net.FlagUp|net.FlagLoopback) != net.FlagUp {
			continue
		}

		m.appendValue("host.interface", i.Name)
		m.appendValue("host.mac", strings.ToUpper(strings.ReplaceAll(i.HardwareAddr.String(), ":", "-")))

		addrs, _ := i.Addrs()
		for _, a := range addrs {
			ip, _, _ := strings.Cut(a.String(), "/")
			m.appendValue("host.ip", ip)
		}
	}
}

// resolveHostname returns the name of this machine from the first source that has one.
func resolveHostname(ctx context.Context, sources []string) (string, error) {
	own, err := os.Hostname()
	if err != nil || len(sources) == 0 {
		return own, err
	}

	for _, source := range sources {
		var name string
		switch source {
		case "os":
			name = own
		case "cname":
			name, _ = net.DefaultResolver.LookupCNAME(ctx, own)
		case "lookup":
			name = reverseName(ctx, own)
		case "dns": // the resolver reads /etc/hosts first
			name, _ = net.DefaultResolver.LookupCNAME(ctx, own)
			if name == "" {
				name = reverseName(ctx, own)
			}
		}
		if name != "" {
			return strings.TrimSuffix(name, "."), nil
		}
	}
	return "", fmt.Errorf(`resolve the name %s: all hostname_sources have failed; add "os"`, own)
}

// reverseName returns the name of an address of a host, or "".
func reverseName(ctx context.Context, host string) string {
	addrs, _ := net.DefaultResolver.LookupHost(ctx, host)
	for _, addr := range addrs {
		if names, _ := net.DefaultResolver.LookupAddr(ctx, addr); len(names) > 0 {
			return names[0]
		}
	}
	return ""
}

// detectDocker queries the Docker daemon for its host.
func (p *detection) detectDocker(ctx context.Context) (attributeMap, error) {
	daemon := cmp.Or(p.Getenv("DOCKER_HOST"), client.DefaultDockerHost)
	c, err := client.New(client.WithTLSClientConfigFromEnv(), client.WithHost(daemon))
	if err != nil {
		return nil, err
	}
	defer c.Close()

	response, err := c.Info(ctx, client.InfoOptions{})
	if client.IsErrConnectionFailed(err) {
		err = fmt.Errorf("%w: %w", errOtherPlatform, err)
	}
	return attributeMap{"host.name": response.Info.Name, "os.type": response.Info.OSType}, err
}
