package kubeletfake

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// A Container is one of a pod's.
type Container struct {
	server  *Server
	pod     *pod
	name    string
	runs    []*instance // the last two can be read
	running bool
	waits   bool // for its next start, after it has ended
	exit    int32
}

// An instance is one run of a container.
type instance struct {
	failure string // sent in place of the log, unless it is empty
	id      string
	began   metav1.Time
	file    *file // the present one
	owner   *Container
}

// running reports whether the instance is the last one, and has not ended.
func (i *instance) running() bool {
	c := i.owner
	return c.running && c.runs[len(c.runs)-1] == i
}

// Start starts the container, again if it has run before.
func (c *Container) Start() {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	c.server.serials++
	c.runs = append(c.runs, &instance{id: fmt.Sprintf("fake://%d", c.server.serials), began: metav1.Now(), file: &file{}, owner: c})
	c.running, c.waits = true, false
	c.pod.object.Status.Phase = corev1.PodRunning
	c.server.changedLocked()
}

// Exit ends the container.
func (c *Container) Exit(code int32) {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	c.running, c.exit = false, code
	c.server.changedLocked()
}

// BackOff says that the container, which has ended, waits before it starts again.
func (c *Container) BackOff() {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	c.waits = true
	c.server.changedLocked()
}

// Write has the container write a line now.
func (c *Container) Write(format string, args ...any) {
	c.Put(Piece{At: time.Now(), Text: fmt.Sprintf(format, args...)})
}

// Put appends pieces to the container's file.
func (c *Container) Put(pieces ...Piece) {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	f := c.runs[len(c.runs)-1].file
	f.pieces = append(f.pieces, pieces...)
	c.server.changedLocked()
}

// Rotate begins a new file. What is in the present one can be read by those who follow it.
func (c *Container) Rotate() {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	run := c.runs[len(c.runs)-1]
	run.file.next = &file{}
	run.file = run.file.next
	c.server.changedLocked()
}

// FailPrevious makes requests for the log of the previous instance return the status 200
// with body in place of the log. An empty body restores the log.
func (c *Container) FailPrevious(body string) {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	c.instance(true).failure = body
}

// Annotate sets the annotations of the container's pod.
func (c *Container) Annotate(annotations map[string]string) {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	c.pod.object.Annotations = annotations
}

// instance returns whose log is asked for; nil: there is none.
func (c *Container) instance(previous bool) *instance {
	at := len(c.runs) - 1
	if previous {
		at--
	}
	if at < 0 {
		return nil
	}
	return c.runs[at]
}

// container returns the container of a name, or the only one.
func (p *pod) container(name string) *Container {
	for _, c := range p.containers {
		if c.name == name || name == "" {
			return c
		}
	}
	return nil
}

// Pod returns the pod as the API server has it.
func (c *Container) Pod() *corev1.Pod {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	return c.pod.status()
}

// status returns the pod with the state of its containers.
func (p *pod) status() *corev1.Pod {
	out := p.object.DeepCopy()
	for _, c := range p.containers {
		out.Status.ContainerStatuses = append(out.Status.ContainerStatuses, c.status())
	}
	return out
}

// status returns the state of a container.
func (c *Container) status() corev1.ContainerStatus {
	s := corev1.ContainerStatus{Name: c.name, RestartCount: int32(max(0, len(c.runs)-1))}
	if len(c.runs) == 0 {
		s.State.Waiting = &corev1.ContainerStateWaiting{Reason: "ContainerCreating"}
		return s
	}
	run := c.runs[len(c.runs)-1]
	s.ContainerID = run.id
	ended := &corev1.ContainerStateTerminated{ContainerID: s.ContainerID, ExitCode: c.exit, StartedAt: run.began}
	switch {
	case c.running:
		s.State.Running = &corev1.ContainerStateRunning{StartedAt: run.began}
	case c.waits:
		s.State.Waiting = &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}
		s.LastTerminationState.Terminated = ended
		return s
	default:
		s.State.Terminated = ended
	}
	if len(c.runs) > 1 {
		s.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ContainerID: c.runs[len(c.runs)-2].id}
	}
	return s
}

// Name returns the container's name in its pod.
func (c *Container) Name() string { return c.name }
