// Package rulesync synchronises PrometheusRule objects in Kubernetes to a ruler, such as Mimir's or
// Loki's.
//
//	objects ── Settings.Groups ──► desired groups ─┐
//	ruler ────── listGroups ─────► current groups ─┴► syncState.planChanges ─► write or delete
//
// Every object has its own ruler namespace, whose name identifies the writer and the object: see
// Template. Groups with this writer's prefix that belong to no object are deleted.
//
// Invariant: an invalid or rejected object does not affect other objects, and the ruler keeps its
// previous groups.
//
// Invariant: a group is written when it is new or has changed. It is not written again because the
// ruler reformats it.
//
// Invariant: if two writers share a prefix, neither deletes a group that the other has restored.
package rulesync
