package shard

import (
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

// A Mover takes inputs and samples out of the shards in which another placement has put them.
type Mover struct {
	// Place returns the shard of a group, or false if that is unknown. The descriptor may be empty.
	Place func(id wire.GroupID, descriptor string) (shard int, ok bool)

	descriptors map[wire.GroupID]string // of the groups of all shards and queues so far
	fragments   map[int]*fragment       // by shard
}

// A fragment has the inputs that move to one shard. It is unpacked.
type fragment struct {
	Shard
	index inputIndex
}

func (m *Mover) addDescriptor(id wire.GroupID, text string) {
	if m.descriptors == nil {
		m.descriptors = map[wire.GroupID]string{}
	}
	if text != "" {
		m.descriptors[id] = text
	}
}

// findTarget returns the shard for a group that is in the given one.
func (m *Mover) findTarget(id wire.GroupID, current int) int {
	if target, ok := m.Place(id, m.descriptors[id]); ok {
		return target
	}
	return current
}

// MoveInputs takes the misplaced inputs out of the shard with the given index. Their groups remain,
// so that they get staleness markers.
func (m *Mover) MoveInputs(s *Shard, index int) {
	targets := make([]int, len(s.groups))
	for i, g := range s.groups {
		m.addDescriptor(g.id, g.descriptor)
		targets[i] = m.findTarget(g.id, index)
	}

	s.unpack(nil)
	defer s.pack()

	for i, in := range s.inputs {
		if target := targets[in.group]; target != index {
			m.findFragment(target).addInput(s, i)
			s.inputs[i].flags |= isExpired
		}
	}
	s.forget(func(int) bool { return true })
}

func (m *Mover) findFragment(index int) *fragment {
	if m.fragments == nil {
		m.fragments = map[int]*fragment{}
	}

	f := m.fragments[index]
	if f == nil {
		f = &fragment{}
		f.index.build(&f.Shard)
		m.fragments[index] = f
	}
	return f
}

func (f *fragment) addInput(from *Shard, index int) {
	if from.Written >= f.Written {
		f.Header = from.Header
	}
	f.mergeInput(&f.index, from, index)
}

// TakeFragment returns the inputs that have moved to a shard, for Shard.Merge, or nil. The caller
// must give the result a new run.
func (m *Mover) TakeFragment(index int) *Shard {
	f := m.fragments[index]
	if f == nil {
		return nil
	}
	delete(m.fragments, index)

	for i := range f.groups {
		f.setDescriptor(&f.groups[i], m.descriptors[f.groups[i].id])
	}
	f.pack()
	return &f.Shard
}

// MoveSamples moves the misplaced samples in the queue of a shard to the queues of other shards. It
// must follow MoveInputs for that shard, which finds the descriptors.
func (m *Mover) MoveSamples(index int, findQueue func(shard int) *Queue) {
	q := findQueue(index)
	for id, d := range q.Descriptors {
		m.addDescriptor(id, d.Text)
	}

	q.Seal()
	segments := q.Segments
	q.Segments = nil

	targets := map[wire.GroupID]*Queue{}
	for _, segment := range segments {
		r := wire.NewReader(segment)
		for r.Next() {
			if targets[r.Group] == nil {
				targets[r.Group] = findQueue(m.findTarget(r.Group, index))
			}
			targets[r.Group].Add(&r.Sample)
		}
	}

	for id, target := range targets {
		if text := m.descriptors[id]; text != "" && target != q {
			target.Describe(id, text)
		}
	}
}
