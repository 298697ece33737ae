package kubefake

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// A Container is a container of a fake pod.
type Container struct {
	server    *Kubelet
	pod       *pod
	name      string
	instances []*instance // the logs of the last two can be read
	running   bool
	inBackoff bool // it has exited and is waiting to be restarted
	exitCode  int32
}

// An instance is one run of a container.
type instance struct {
	failure   string // sent in place of the log, unless it is empty
	id        string
	startedAt metav1.Time
	file      *logFile // the current log file
	owner     *Container
}

// isRunning reports whether the instance is the latest one and has not exited.
func (i *instance) isRunning() bool {
	c := i.owner
	return c.running && c.instances[len(c.instances)-1] == i
}

// Start starts or restarts the container.
func (c *Container) Start() {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	c.server.lastID++
	c.instances = append(c.instances, &instance{id: fmt.Sprintf("fake://%d", c.server.lastID), startedAt: metav1.Now(), file: &logFile{}, owner: c})
	c.running, c.inBackoff = true, false
	c.pod.object.Status.Phase = corev1.PodRunning
	c.server.wakeStreamsLocked()
}

// Exit terminates the container with an exit code.
func (c *Container) Exit(code int32) {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	c.running, c.exitCode = false, code
	c.server.wakeStreamsLocked()
}

// BackOff puts a terminated container into the state CrashLoopBackOff.
func (c *Container) BackOff() {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	c.inBackoff = true
	c.server.wakeStreamsLocked()
}

// Write appends a line with the current time to the container's log.
func (c *Container) Write(format string, args ...any) {
	c.Put(LogRecord{At: time.Now(), Text: fmt.Sprintf(format, args...)})
}

// Put appends records to the container's log file.
func (c *Container) Put(records ...LogRecord) {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	f := c.instances[len(c.instances)-1].file
	f.records = append(f.records, records...)
	c.server.wakeStreamsLocked()
}

// Rotate starts a new log file. Only open streams can still read the old file.
func (c *Container) Rotate() {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	current := c.instances[len(c.instances)-1]
	current.file.next = &logFile{}
	current.file = current.file.next
	c.server.wakeStreamsLocked()
}

// FailPrevious makes requests for the log of the previous instance return the status 200
// with body in place of the log. An empty body restores the log.
func (c *Container) FailPrevious(body string) {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	c.findInstance(true).failure = body
}

// Annotate sets the annotations of the container's pod.
func (c *Container) Annotate(annotations map[string]string) {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	c.pod.object.Annotations = annotations
}

// findInstance returns the current or the previous instance, or nil if there is none.
func (c *Container) findInstance(previous bool) *instance {
	i := len(c.instances) - 1
	if previous {
		i--
	}
	if i < 0 {
		return nil
	}
	return c.instances[i]
}

// findContainer returns the named container, or the first one if name is empty.
func (p *pod) findContainer(name string) *Container {
	for _, c := range p.containers {
		if c.name == name || name == "" {
			return c
		}
	}
	return nil
}

// Pod returns the API object of the container's pod.
func (c *Container) Pod() *corev1.Pod {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	return c.pod.buildObject()
}

// buildObject returns a copy of the API object with the statuses of its containers.
func (p *pod) buildObject() *corev1.Pod {
	out := p.object.DeepCopy()
	for _, c := range p.containers {
		out.Status.ContainerStatuses = append(out.Status.ContainerStatuses, c.buildStatus())
	}
	return out
}

func (c *Container) buildStatus() corev1.ContainerStatus {
	s := corev1.ContainerStatus{Name: c.name, RestartCount: int32(max(0, len(c.instances)-1))}
	if len(c.instances) == 0 {
		s.State.Waiting = &corev1.ContainerStateWaiting{Reason: "ContainerCreating"}
		return s
	}
	current := c.instances[len(c.instances)-1]
	s.ContainerID = current.id
	ended := &corev1.ContainerStateTerminated{ContainerID: s.ContainerID, ExitCode: c.exitCode, StartedAt: current.startedAt}
	switch {
	case c.running:
		s.State.Running = &corev1.ContainerStateRunning{StartedAt: current.startedAt}
	case c.inBackoff:
		s.State.Waiting = &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}
		s.LastTerminationState.Terminated = ended
		return s
	default:
		s.State.Terminated = ended
	}
	if len(c.instances) > 1 {
		s.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ContainerID: c.instances[len(c.instances)-2].id}
	}
	return s
}

// Name returns the container's name in its pod.
func (c *Container) Name() string { return c.name }
