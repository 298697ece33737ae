package otelcol

import (
	"cmp"
	"context"
	"reflect"

	"github.com/divvy-collector/divvy/fleet/once"
	"github.com/divvy-collector/divvy/fleet/owner"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

// clustering is the clustering block of a receiver that describes a whole Kubernetes cluster.
type clustering struct {
	Enabled bool `alloy:"enabled,attr"`
}

func isClustered(args any) bool {
	block := reflect.ValueOf(args).FieldByName("Clustering").Interface().(*clustering)
	return block != nil && block.Enabled
}

// A singleton is an instance that runs on only one node if its clustering block is enabled. A new
// owner starts without any state of the previous one.
type singleton struct {
	instance *instance
	env      kinds.Env
	key      owner.Key
	tasks    *once.Tasks
}

func newSingleton(env kinds.Env, i *instance, args any) *singleton {
	env.Self = cmp.Or(env.Self, "local") // a node without a name owns no task

	s := &singleton{
		instance: i,
		env:      env,
		key:      owner.StringKey(env.ID),
		tasks:    once.New(env.Once(isClustered(args))),
	}
	s.tasks.Set(map[owner.Key]once.Do{s.key: s.runInstance})
	return s
}

func (s *singleton) runInstance(ctx context.Context, _ *once.Turn) []byte {
	if err := s.instance.Run(ctx); err != nil {
		s.instance.Fail(err)
		<-ctx.Done()
	}
	return nil
}

// Run runs the instance whenever this node owns it, until ctx is done.
func (s *singleton) Run(ctx context.Context) error {
	s.tasks.Run(ctx)
	return nil
}

// Update applies new arguments, which may turn clustering on or off.
func (s *singleton) Update(args any) error {
	if err := s.instance.Update(args); err != nil {
		return err
	}

	cluster := s.env.Once(isClustered(args))
	s.tasks.Follow(cluster.View, cluster.Lease)
	return nil
}

// ReceiveMessage receives a peer's message about a change of the owner.
func (s *singleton) ReceiveMessage(from string, message []byte) {
	s.tasks.ReceiveMessage(from, message)
}

// Health returns the health of the instance, or names the node that runs it.
func (s *singleton) Health() kinds.Health {
	h := s.instance.Health()
	if node := s.tasks.Owner(s.key); node != s.env.Self && node != "" {
		h.State = kinds.Healthy
		h.Message = "runs on " + node
	}
	return h
}
