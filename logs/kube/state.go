package kube

import (
	"time"

	"github.com/cespare/xxhash/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// A containerInstance is one instance of a container. The zero run is none.
type containerInstance struct {
	id       uint64 // a hash of the container's ID
	restarts int32  // of the container, before this instance
}

// newInstance returns the run of a container's ID, which may be empty.
func newInstance(id string, restarts int32) containerInstance {
	if id == "" {
		return containerInstance{}
	}
	return containerInstance{id: xxhash.Sum64String(id), restarts: restarts}
}

// A containerState is what a pod's status says of one container.
type containerState struct {
	current    containerInstance // whose log the API answers with; none: nothing has run yet
	previous   containerInstance // whose log it answers with if it is asked for the previous one
	startedAt  int64             // when current was started, in Unix ns; 0: not known
	running    bool              // current goes on
	completed  bool              // nothing will run after current
	isNewPod   bool              // the pod is so new that nobody can have read previous and forgotten it
	mayRestart bool              // another instance may begin at any moment
}

// newPodAge is how long after its creation all that a pod has written is read, although it was
// restarted before somebody looked.
const newPodAge = 10 * time.Minute

// stateOf returns the state of a container of any kind. ok is false if the pod does not
// know it.
func stateOf(pod *corev1.Pod, container string, now time.Time) (s containerState, ok bool) {
	s.isNewPod = now.Sub(pod.CreationTimestamp.Time) < newPodAge
	for kind, list := range [][]corev1.ContainerStatus{
		pod.Status.ContainerStatuses, pod.Status.InitContainerStatuses, pod.Status.EphemeralContainerStatuses,
	} {
		for _, c := range list {
			if c.Name == container {
				s.readStatus(&c)
				s.completed = !s.running && s.current != containerInstance{} && !willRestart(pod, &c, kind)
				s.mayRestart = !s.completed && (!s.running || now.Sub(c.State.Running.StartedAt.Time) < time.Minute)
				return s, true
			}
		}
	}
	return s, hasContainer(pod, container)
}

// hasContainer reports whether a container is in the pod's specification: its status may be missing
// before the kubelet has seen it.
func hasContainer(pod *corev1.Pod, container string) bool {
	for _, list := range [][]corev1.Container{pod.Spec.Containers, pod.Spec.InitContainers} {
		for _, c := range list {
			if c.Name == container {
				return true
			}
		}
	}
	for _, c := range pod.Spec.EphemeralContainers {
		if c.Name == container {
			return true
		}
	}
	return false
}

// readStatus takes the runs from a status, by the rules of kubelets: see validateContainerLogStatus
// in Kubernetes.
func (s *containerState) readStatus(c *corev1.ContainerStatus) {
	last := containerInstance{}
	if t := c.LastTerminationState.Terminated; t != nil {
		last = newInstance(t.ContainerID, c.RestartCount-1)
	}
	switch {
	case c.State.Running != nil:
		s.current, s.previous, s.running = newInstance(c.ContainerID, c.RestartCount), last, true
		s.startedAt = unixNanoOrZero(c.State.Running.StartedAt)
	case c.State.Terminated != nil && c.State.Terminated.ContainerID != "":
		s.current, s.previous = newInstance(c.State.Terminated.ContainerID, c.RestartCount), last
		s.startedAt = unixNanoOrZero(c.State.Terminated.StartedAt)
	case last != containerInstance{}: // it waits for its next start
		s.current = containerInstance{id: last.id, restarts: c.RestartCount}
	}
}

// unixNanoOrZero returns a time in Unix ns, or 0 if there is none.
func unixNanoOrZero(at metav1.Time) int64 {
	if at.IsZero() {
		return 0
	}
	return at.UnixNano()
}

// willRestart reports whether a container that has ended will run once more. kind is the
// list in which stateOf has found it.
func willRestart(pod *corev1.Pod, c *corev1.ContainerStatus, kind int) bool {
	ended := c.State.Terminated
	switch {
	case pod.Status.Phase == corev1.PodSucceeded, pod.Status.Phase == corev1.PodFailed, kind == 2:
		return false
	case ended == nil:
		return true
	case kind == 1, pod.Spec.RestartPolicy == corev1.RestartPolicyOnFailure:
		return ended.ExitCode != 0
	}
	return pod.Spec.RestartPolicy != corev1.RestartPolicyNever
}

// A followAction is what a follower does next.
type followAction uint8

const (
	awaitStart   followAction = iota // nothing to read before the container starts, again or for the first time
	stayIdle                         // all was read
	readCurrent                      // the log of the present instance, from its cursor
	readPrevious                     // that of the instance before
)

// nextAction returns what to read after c, and whose log that is. done is the instance that was
// read to its end.
func (s containerState) nextAction(c Cursor, done uint64) (followAction, containerInstance) {
	isReading := func(r containerInstance) bool { return c.Instance == r.id && r.id != 0 }
	switch {
	case s.current == containerInstance{}:
		return awaitStart, containerInstance{}
	case isReading(s.current) && done == s.current.id && s.completed:
		return stayIdle, s.current
	case isReading(s.current) && done == s.current.id && !s.running:
		return awaitStart, s.current
	case isReading(s.current), s.previous == containerInstance{}, isReading(s.previous) && done == s.previous.id:
		return readCurrent, s.current
	case isReading(s.previous), c.Instance != 0, s.isNewPod && c == Cursor{}, c.Instance == 0 && c.hasLastLine() && c.Last.Time < s.startedAt:
		return readPrevious, s.previous
	}
	return readCurrent, s.current
}
