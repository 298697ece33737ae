package kubepods

import (
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// A containerInstance is one run of a container. The zero value means no instance.
type containerInstance struct {
	id       uint64 // a hash of the container's ID
	restarts int32  // restarts before this instance
}

// newInstance returns the instance for a container ID, which may be empty.
func newInstance(id string, restarts int32) containerInstance {
	if id == "" {
		return containerInstance{}
	}
	return containerInstance{id: xxhash.Sum64String(id), restarts: restarts}
}

// A containerState summarises the status of one container of a pod.
type containerState struct {
	current    containerInstance // the instance whose log the API serves; zero before the first start
	previous   containerInstance // the instance whose log it serves with previous=true
	startedAt  int64             // start of current, in Unix ns; 0 if unknown
	running    bool              // current is running
	completed  bool              // no instance will run after current
	isNewPod   bool              // too new for a node to have read previous and discarded the position
	mayRestart bool              // another instance may start at any moment
}

// newPodAge is the age up to which a pod's previous instance is read too, if the container
// restarted before the first poll.
const newPodAge = 10 * time.Minute

// stateOf returns the state of a regular, init or ephemeral container. ok is false if the pod has
// no such container.
func stateOf(pod *corev1.Pod, container string, now time.Time) (s containerState, ok bool) {
	s.isNewPod = now.Sub(pod.CreationTimestamp.Time) < newPodAge

	for kind, list := range [][]corev1.ContainerStatus{
		pod.Status.ContainerStatuses, pod.Status.InitContainerStatuses, pod.Status.EphemeralContainerStatuses,
	} {
		for _, c := range list {
			if c.Name == container {
				s.readStatus(&c)
				s.completed = !s.running && s.current != containerInstance{} && !willRestart(pod, &c, kind)
				isStable := s.running && now.Sub(c.State.Running.StartedAt.Time) >= time.Minute
				s.mayRestart = !s.completed && !isStable
				return s, true
			}
		}
	}
	return s, hasContainer(pod, container)
}

// hasContainer reports whether a container is in the pod's specification: its status may be missing
// before the kubelet has seen it.
func hasContainer(pod *corev1.Pod, container string) bool {
	hasName := func(c corev1.Container) bool { return c.Name == container }
	ephemeralHasName := func(c corev1.EphemeralContainer) bool { return c.Name == container }

	return slices.ContainsFunc(pod.Spec.Containers, hasName) ||
		slices.ContainsFunc(pod.Spec.InitContainers, hasName) ||
		slices.ContainsFunc(pod.Spec.EphemeralContainers, ephemeralHasName)
}

// readStatus derives the instances from a status as the kubelet does: see
// validateContainerLogStatus in Kubernetes.
func (s *containerState) readStatus(c *corev1.ContainerStatus) {
	last := containerInstance{}
	if t := c.LastTerminationState.Terminated; t != nil {
		last = newInstance(t.ContainerID, c.RestartCount-1)
	}

	switch {
	case c.State.Running != nil:
		s.current = newInstance(c.ContainerID, c.RestartCount)
		s.previous = last
		s.running = true
		s.startedAt = unixNanoOrZero(c.State.Running.StartedAt)
	case c.State.Terminated != nil && c.State.Terminated.ContainerID != "":
		s.current = newInstance(c.State.Terminated.ContainerID, c.RestartCount)
		s.previous = last
		s.startedAt = unixNanoOrZero(c.State.Terminated.StartedAt)
	case last != containerInstance{}: // waiting to restart
		s.current = containerInstance{id: last.id, restarts: c.RestartCount}
	}
}

func unixNanoOrZero(at metav1.Time) int64 {
	if at.IsZero() {
		return 0
	}
	return at.UnixNano()
}

// willRestart reports whether a terminated container will run again. kind is 0 for regular, 1 for
// init and 2 for ephemeral containers.
func willRestart(pod *corev1.Pod, c *corev1.ContainerStatus, kind int) bool {
	ended := c.State.Terminated
	switch {
	case pod.Status.Phase == corev1.PodSucceeded, pod.Status.Phase == corev1.PodFailed, kind == 2:
		return false
	case ended == nil, isSidecar(pod, c.Name):
		return true
	case kind == 1, pod.Spec.RestartPolicy == corev1.RestartPolicyOnFailure:
		return ended.ExitCode != 0
	}
	return pod.Spec.RestartPolicy != corev1.RestartPolicyNever
}

// isSidecar reports whether a container is an init container that is always restarted.
func isSidecar(pod *corev1.Pod, container string) bool {
	for _, c := range pod.Spec.InitContainers {
		if c.Name == container {
			return c.RestartPolicy != nil && *c.RestartPolicy == corev1.ContainerRestartPolicyAlways
		}
	}
	return false
}

// A followAction is the next step of a follower.
type followAction uint8

const (
	awaitStart   followAction = iota // wait for the container to start or restart
	stayIdle                         // the container has completed and its log has been read
	readCurrent                      // read the current instance from the cursor
	readPrevious                     // read the previous instance
)

// nextAction returns the action for cursor c and the instance that it applies to. done is the
// instance that was read to its end.
func (s containerState) nextAction(c Cursor, done uint64) (followAction, containerInstance) {
	isReading := func(r containerInstance) bool { return c.Instance == r.id && r.id != 0 }
	finishedCurrent := isReading(s.current) && done == s.current.id
	finishedPrevious := isReading(s.previous) && done == s.previous.id
	isUnreadNewPod := s.isNewPod && c == Cursor{Since: c.Since}
	// An imported cursor has no instance, so only its time shows where it belongs.
	predatesCurrent := c.Instance == 0 && c.hasLastLine() && c.Last.Time < s.startedAt

	switch {
	case s.current == containerInstance{}:
		return awaitStart, containerInstance{}
	case finishedCurrent && s.completed:
		return stayIdle, s.current
	case finishedCurrent && !s.running:
		return awaitStart, s.current
	case isReading(s.current), s.previous == containerInstance{}, finishedPrevious:
		return readCurrent, s.current
	case isReading(s.previous), c.Instance != 0, isUnreadNewPod, predatesCurrent:
		return readPrevious, s.previous
	}
	return readCurrent, s.current
}
