package balance

import "github.com/divvy-collector/divvy/otel"

// Door is the former name of Gate.
//
// Deprecated: Use [Balancer.Gate].
func (b *Balancer) Door() *otel.Gate { return b.Gate() }
