package otelcol

import (
	"cmp"
	"context"
	"reflect"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/singleton"
	"github.com/divvy-collector/divvy/otel/instrument"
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

// A singleInstance is an instance that runs on only one node if its clustering block is enabled. A new
// owner gets the positions of the previous one, and no other state.
type singleInstance struct {
	instance *instance
	env      kinds.Env
	key      owner.Key
	tasks    *singleton.Tasks
	received *cell.Cell[[]byte] // the latest positions of another owner
}

func newSingleton(env kinds.Env, i *instance, args any) *singleInstance {
	env.Self = cmp.Or(env.Self, "local") // a node without a name owns no task

	s := &singleInstance{
		instance: i,
		env:      env,
		key:      owner.StringKey(env.ID),
		received: cell.New[[]byte](nil),
	}

	cluster := env.Once(isClustered(args))
	cluster.Store = func(_ owner.Key, state []byte) { s.received.Set(state) }
	s.tasks = singleton.New(cluster)
	s.tasks.Set(map[owner.Key]singleton.Do{s.key: s.runInstance})
	return s
}

// checkpointInterval is how often the positions are offered to the successors, for the case of a crash.
const checkpointInterval = time.Second

func (s *singleInstance) runInstance(ctx context.Context, turn *singleton.Turn) []byte {
	positions := s.instance.positions
	if positions == nil {
		s.runUntilDone(ctx)
		return nil
	}

	positions.AdoptVersions(turn.State, instrument.NewZapLogger(s.env.Log))
	copying := supervise.NewGroup(ctx)
	copying.Go(func() {
		for backoff.Sleep(ctx, checkpointInterval) {
			turn.Copy(positions.EncodeVersions())
		}
	})

	s.runUntilDone(ctx)
	copying.Wait()
	return positions.EncodeVersions()
}

func (s *singleInstance) runUntilDone(ctx context.Context) {
	if err := s.instance.Run(ctx); err != nil {
		s.instance.Fail(err)
		<-ctx.Done()
	}
}

// Run runs the instance whenever this node owns it, until ctx is done.
func (s *singleInstance) Run(ctx context.Context) error {
	storing := supervise.NewGroup(ctx)
	defer storing.Wait()
	if s.instance.positions != nil {
		storing.Go(func() { s.storeReceived(ctx) })
	}

	s.tasks.Run(ctx)
	return nil
}

// storeReceived stores the positions of other owners, because this node may be the first to start
// after all have stopped.
func (s *singleInstance) storeReceived(ctx context.Context) {
	log := instrument.NewZapLogger(s.env.Log)
	for {
		isLast := ctx.Err() != nil
		state, changed := s.received.Get()
		if state != nil {
			s.instance.positions.AdoptVersions(state, log)
		}
		if isLast {
			return
		}

		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// Update applies new arguments, which may turn clustering on or off.
func (s *singleInstance) Update(args any) error {
	if err := s.instance.Update(args); err != nil {
		return err
	}

	cluster := s.env.Once(isClustered(args))
	s.tasks.Follow(cluster.View, cluster.Lease)
	return nil
}

// ReceiveMessage receives a peer's message about a change of the owner.
func (s *singleInstance) ReceiveMessage(from string, message []byte) {
	s.tasks.ReceiveMessage(from, message)
}

// Health returns the health of the instance, or names the node that runs it.
func (s *singleInstance) Health() kinds.Health {
	h := s.instance.Health()
	if node := s.tasks.Owner(s.key); node != s.env.Self && node != "" {
		h.State = kinds.Healthy
		h.Message = "runs on " + node
	}
	return h
}
