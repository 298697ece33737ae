package main

import (
	"context"
	"errors"
	"net"
	"strconv"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline/component"
)

type portsArguments struct {
	Host  string `alloy:"host,attr,optional"`
	First uint16 `alloy:"first,attr"`
	Last  uint16 `alloy:"last,attr"`
}

// SetToDefault is called before the block is decoded.
func (a *portsArguments) SetToDefault() { a.Host = "127.0.0.1" }

// Validate is called afterwards, also by divvy validate and the editor.
func (a *portsArguments) Validate() error {
	if a.Last < a.First {
		return errors.New("last must not be less than first")
	}
	return nil
}

type portsExports struct {
	Targets []args.Target `alloy:"targets,attr"`
}

// ports is an instance of discovery.ports, which exports a target for each port of a range.
type ports struct{ env component.Env }

func newPorts(env component.Env, a portsArguments) (component.Instance[portsArguments], error) {
	p := ports{env}
	return p, p.Update(a)
}

// Update implements component.Instance.
func (p ports) Update(a portsArguments) error {
	var exports portsExports
	for port := int(a.First); port <= int(a.Last); port++ {
		address := net.JoinHostPort(a.Host, strconv.Itoa(port))
		exports.Targets = append(exports.Targets, args.FromMap(map[string]string{"__address__": address}))
	}

	p.env.Export(exports)
	return nil
}

// Run implements component.Instance. This component has no background work.
func (ports) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}
