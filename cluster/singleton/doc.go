// Package singleton runs each cluster-wide task on one node, for example watching the events of a
// namespace or writing rules to a server. A task has a key, and the owner.View determines its owner
// at each instant, as it does for a target. There is no lock and no election.
//
//	View, lease ─► Agenda ─► Begin: Do(ctx, Turn) … End: ctx is cancelled ─► its state
//	                 ▲                                                         │
//	                 └────── state of the previous owner ◄── Given, Copied ◄───┘
//
// In a planned change both nodes have the same effective time. The previous owner stops at that
// time and sends its state, for which the new owner waits a few seconds at most. The successor of a
// dead node resumes from the last checkpoint that it received. An Agenda makes these decisions by
// the rules of cluster/ownership, and Tasks carries them out.
//
// A component gets a Config from component.Env.Once, passes messages from other nodes to
// ReceiveMessage, and sets its tasks:
//
//	tasks := singleton.New(env.Once(clustered))
//	tasks.Set(map[owner.Key]singleton.Do{owner.StringKey(env.ID): func(ctx context.Context, t *singleton.Turn) []byte {
//		for … {
//			if t.Mine() { … } // before each action that other nodes must not repeat
//		}
//		return nil // or the state for the next owner
//	}})
//
// Invariant: while the nodes agree, a task has one owner, and a node runs one instance of it at a
// time.
// Invariant: a node that was suspended detects the loss of a task before it acts, provided that it
// calls Turn.Mine.
//
// A state can be out of date after a crash or a lost message, so a task must tolerate repeating
// some work.
package singleton
