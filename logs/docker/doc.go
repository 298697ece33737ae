// Package docker follows the logs of containers over the API of the Docker Engine.
//
//	/events ─────────► wakes ─┐
//	/containers/ID/logs ─► fragments ─► lines ─► batch ─► Sink.Append ─► positions
//
// The daemon reports the time of each line (Podman in whole seconds), and accepts a start time.
// Several lines can have the same time, and stdout and stderr are timestamped independently, so
// their lines can be slightly out of order. A container's position therefore holds, for each of the
// two streams, the last timestamp and the number of lines with it: see position. A reopened log is
// requested with some overlap, and lines already read are skipped. If a container stops within a
// line, the position also holds a byte offset, at which the first line of its next run starts.
//
// Each container has a follower, which runs this loop:
//
//	poll ─► running: follow until the stream ends ─┐
//	  ▲ └─► stopped: read to the end ─► wait ──────┤
//	  └── start event from the daemon ◄────────────┘
//
// A container may be removed before it becomes a target, so its log is requested when it starts:
// see earlyLog.
//
// Invariant: a position is saved only after the sink has accepted the lines before it, and it
// excludes lines that a later stage still holds. If the process is killed before the position is
// saved, the lines are read again with the same Origin.ID and At, so that a queue can drop the
// duplicates.
//
// Invariant: stopping a container or removing its target does not change its position. The position
// is deleted only when the container no longer exists.
//
// Invariant: an idle container causes no requests, whether it is stopped or running.
//
// Invariant: when Run returns, all of its goroutines have exited.
//
// If the clock is set back while a container writes, and its log is reopened before it has a line
// newer than all earlier ones, lines may be duplicated. Lines that a position cannot distinguish
// from earlier ones are sent rather than skipped.
package docker
