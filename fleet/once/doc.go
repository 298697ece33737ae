// Package once gives things that must be done once in the cluster to one node each:
// watching the events of a namespace, writing rules to a server. Whose a Task is at an
// instant follows from the owner.View, as for a target: there is no lock and no election.
//
//	View, lease ─► Agenda ─► Begin: Do(ctx, Turn) … End: ctx is cancelled ─► its state
//	                 ▲                                                         │
//	                 └───── what the former owner leaves ◄── Given, Copied ◄───┘
//
// At a planned change both nodes know the date. The former owner stops then, and says
// what there is to go on from; the new one waits for that, a few seconds at most. Who
// inherits from a dead node goes on from the last copy that it was sent. An Agenda
// makes these decisions, by the rules of internal/ownership; Tasks runs it.
//
// A component gets a Config from component.Env.Once, hands notes from other nodes to
// ReceiveMessage, and says what is to be done:
//
//	tasks := once.New(env.Once(clustered))
//	tasks.Set(map[owner.Key]once.Do{owner.StringKey(env.ID): func(ctx context.Context, t *once.Turn) []byte {
//		for … {
//			if t.Mine() { … } // before each act that others must not repeat
//		}
//		return nil // or what the next owner goes on from
//	}})
//
// Invariant: at an instant on which the nodes agree a task is one node's, and a node
// does a task once at a time.
// Invariant: a node that was stopped finds that a task is not its own any more before
// it acts on it, if it asks Turn.Mine.
//
// A state can be older than what was done, after a death or where a word was lost. So a
// task must bear to do a little again.
package once
