package kubetest

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// A Kubelet is a node whose container logs are written by the test. It serves them to the API
// server with the log reader of the real kubelet.
type Kubelet struct {
	s    *Server
	t    testing.TB
	node string
	root string // laid out as /var/log/pods
	p    *process
}

// StartKubelet adds a node that runs until the test ends.
func (s *Server) StartKubelet(node string) *Kubelet {
	s.t.Helper()
	k := &Kubelet{s: s, t: s.t, node: node, root: s.t.TempDir()}
	logPath := filepath.Join(s.t.TempDir(), "kubelet.log")
	k.p = startProcess(s.t, logPath, filepath.Join(s.bin, "kubelet"), "-root="+k.root)
	s.t.Cleanup(k.p.kill)
	var port int
	s.WaitUntil(readyTimeout, "the kubelet listens", func() bool {
		text, _ := os.ReadFile(logPath)
		_, after, _ := net.SplitHostPort(strings.TrimSpace(string(text)))
		port, _ = strconv.Atoi(after)
		return port > 0
	})
	nodes := s.client.CoreV1().Nodes()
	n, err := nodes.Create(s.t.Context(), &core.Node{Name: node}, metav1.CreateOptions{})
	if err == nil {
		n.Status.Addresses = []core.NodeAddress{{Type: core.NodeInternalIP, Address: "127.0.0.1"}}
		n.Status.DaemonEndpoints.KubeletEndpoint.Port = int32(port)
		_, err = nodes.UpdateStatus(s.t.Context(), n, metav1.UpdateOptions{})
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return k
}

// CPU returns the CPU time that the kubelet has used.
func (k *Kubelet) CPU() time.Duration { return k.p.cpuTime() }

// Root returns the directory that stands in for /var/log/pods.
func (k *Kubelet) Root() string { return k.root }

// A Writer writes the log of one container: the pod's main container, app, or one added by Debug.
// It is safe for concurrent use.
type Writer struct {
	k    *Kubelet
	pod  *core.Pod
	name string
	dir  string

	mu         sync.Mutex
	file       *os.File
	restarts   int
	terminated bool // the container is waiting to be restarted
}

// Run starts a pod.
func (k *Kubelet) Run(p Pod) *Writer {
	k.t.Helper()
	p.Node = k.node
	pod, err := k.s.client.CoreV1().Pods(p.Namespace).Create(k.t.Context(), p.buildObject(), metav1.CreateOptions{})
	if err != nil {
		k.t.Fatal(err)
	}
	return k.newWriter(pod, "app")
}

// newWriter starts a container.
func (k *Kubelet) newWriter(pod *core.Pod, name string) *Writer {
	k.t.Helper()
	w := &Writer{k: k, pod: pod, name: name, dir: filepath.Join(k.root, fmt.Sprintf("%s_%s_%s", pod.Namespace, pod.Name, pod.UID), name)}
	if err := os.MkdirAll(w.dir, 0o755); err != nil {
		k.t.Fatal(err)
	}
	k.t.Cleanup(func() { w.file.Close() })
	w.startInstance()
	return w
}

// Labels returns the labels of discovery.kubernetes that identify the container.
func (w *Writer) Labels() map[string]string {
	return map[string]string{
		"__meta_kubernetes_namespace": w.pod.Namespace, "__meta_kubernetes_pod_name": w.pod.Name,
		"__meta_kubernetes_pod_uid": string(w.pod.UID), "__meta_kubernetes_pod_container_name": w.name,
	}
}

// Debug adds an ephemeral container to the pod, as kubectl debug does.
func (w *Writer) Debug(name string) *Writer {
	w.k.t.Helper()
	pods := w.k.s.client.CoreV1().Pods(w.pod.Namespace)
	pod, err := pods.Get(w.k.t.Context(), w.pod.Name, metav1.GetOptions{})
	if err == nil {
		pod.Spec.EphemeralContainers = append(pod.Spec.EphemeralContainers, core.EphemeralContainer{
			Name: name, Image: "example.org/tools:1", ImagePullPolicy: core.PullIfNotPresent, TerminationMessagePolicy: core.TerminationMessageReadFile,
		})
		pod, err = pods.UpdateEphemeralContainers(w.k.t.Context(), w.pod.Name, pod, metav1.UpdateOptions{})
	}
	if err != nil {
		w.k.t.Fatal(fmt.Errorf("add container %s: %w", name, err))
	}
	return w.k.newWriter(pod, name)
}

// instancePath returns the path of a file of the current instance.
func (w *Writer) instancePath(suffix string) string {
	return filepath.Join(w.dir, fmt.Sprint(w.restarts)+suffix)
}

// startInstance opens a log file and reports the container as running. The caller must hold mu,
// unless the Writer is not shared yet.
func (w *Writer) startInstance() {
	w.k.t.Helper()
	w.openLogFile()
	w.patchStatus(core.ContainerState{Running: &core.ContainerStateRunning{StartedAt: metav1.Now()}})
}

func (w *Writer) openLogFile() {
	f, err := os.OpenFile(w.instancePath(".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		w.k.t.Fatal(err)
	}
	w.file = f
}

// containerID returns the container's ID after the given number of restarts.
func (w *Writer) containerID(restarts int) string {
	return fmt.Sprintf("test://%s-%s-%d", w.pod.UID, w.name, restarts)
}

// patchStatus reports the state of the container to the API server.
func (w *Writer) patchStatus(state core.ContainerState) {
	w.k.t.Helper()
	s := core.ContainerStatus{Name: w.name, ContainerID: w.containerID(w.restarts), RestartCount: int32(w.restarts), State: state}
	switch {
	case w.terminated:
		s.LastTerminationState.Terminated = &core.ContainerStateTerminated{ContainerID: w.containerID(w.restarts), ExitCode: 1}
	case w.restarts > 0:
		s.LastTerminationState.Terminated = &core.ContainerStateTerminated{ContainerID: w.containerID(w.restarts - 1), ExitCode: 1}
	}
	status := core.PodStatus{Phase: core.PodRunning, PodIP: "192.0.2.1", ContainerStatuses: []core.ContainerStatus{s}}
	if w.name != "app" {
		status = core.PodStatus{EphemeralContainerStatuses: status.ContainerStatuses}
	}
	patch, err := json.Marshal(map[string]any{"status": status})
	if err == nil {
		_, err = w.k.s.client.CoreV1().Pods(w.pod.Namespace).Patch(w.k.t.Context(), w.pod.Name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
	}
	if err != nil {
		w.k.t.Fatal(err)
	}
}

// UID returns the UID of the pod.
func (w *Writer) UID() string { return string(w.pod.UID) }

// Write writes a line to stdout or stderr, as the container's runtime does.
func (w *Writer) Write(stream, format string, args ...any) {
	w.WriteAt(time.Now(), stream, format, args...)
}

// WriteAt is like Write, with the given timestamp.
func (w *Writer) WriteAt(at time.Time, stream, format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	line := at.Format(time.RFC3339Nano) + " " + stream + " F " + fmt.Sprintf(format, args...) + "\n"
	if _, err := w.file.WriteString(line); err != nil {
		w.k.t.Error(err)
	}
}

// Rotate renames the log file and opens a new one, as a kubelet does at the size limit.
func (w *Writer) Rotate() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := os.Rename(w.instancePath(".log"), w.instancePath(".log."+time.Now().Format("20060102-150405.000"))); err != nil {
		w.k.t.Error(err)
	}
	w.file.Close()
	w.openLogFile()
}

// Crash terminates the container, which stays in CrashLoopBackOff until Restart.
func (w *Writer) Crash() {
	w.k.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopInstance()
	w.patchStatus(core.ContainerState{Waiting: &core.ContainerStateWaiting{Reason: "CrashLoopBackOff"}})
}

// stopInstance closes the log file and marks the instance as terminated. The caller must hold mu.
func (w *Writer) stopInstance() {
	w.k.t.Helper()
	w.terminated = true
	w.file.Close()
	if err := os.WriteFile(w.instancePath(".ended"), nil, 0o644); err != nil {
		w.k.t.Fatal(err)
	}
}

// Restart stops the container if it is running, and starts a new instance.
func (w *Writer) Restart() {
	w.k.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.terminated {
		w.stopInstance()
	}
	w.restarts++
	w.terminated = false
	w.startInstance()
}
