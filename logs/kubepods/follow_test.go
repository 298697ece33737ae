package kubepods

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	corev1 "k8s.io/api/core/v1"

	"github.com/divvy-collector/divvy/testkit/kubefake"
)

func TestUnreadablePreviousLogDoesNotBlockRunningContainer(t *testing.T) {
	f := func(body string, within time.Duration) {
		t.Helper()
		runSource(t, func(api *kubefake.Kubelet, s *Source, set Settings, sink *recordingSink) {
			c := restartedContainer(api)
			c.FailPrevious(body)
			s.updateTargets(t, set, targetOf(c))
			time.Sleep(within)
			sink.expect(t, "second")
			if lost := testutil.ToFloat64(s.metrics.lost); lost != 1 {
				t.Errorf("%q: %v logs counted as lost; want 1", body, lost)
			}
		})
	}
	f("unable to retrieve container logs for containerd://first", 5*time.Second)
	f("Unable to retrieve container logs for docker://first\n", 5*time.Second)
	f("failed to try resolving symlinks in path \"0.log\": lstat 0.log: no such file or directory", 5*time.Second)
	f("input/output error", 2*previousTimeout)
}

func TestPreviousLogSurvivesBriefKubeletError(t *testing.T) {
	runSource(t, func(api *kubefake.Kubelet, s *Source, set Settings, sink *recordingSink) {
		c := restartedContainer(api)
		c.FailPrevious("too many open files")
		s.updateTargets(t, set, targetOf(c))
		synctest.Sleep(previousTimeout / 2)
		c.FailPrevious("")
		time.Sleep(previousTimeout)
		sink.expect(t, "first", "second")
	})
}

// restartedContainer adds a container with two instances, each of which has written a line.
func restartedContainer(api *kubefake.Kubelet) *kubefake.Container {
	c := api.Add("shop", "web", corev1.RestartPolicyAlways, "app")[0]
	c.Start()
	c.Write("first")
	c.Exit(1)
	time.Sleep(time.Second)
	c.Start()
	c.Write("second")
	return c
}

func TestStaticPodIsReadUnderEitherUID(t *testing.T) {
	f := func(uid string, want ...string) {
		t.Helper()
		runSource(t, func(api *kubefake.Kubelet, s *Source, set Settings, sink *recordingSink) {
			c := api.Add("kube-system", "etcd-n1", corev1.RestartPolicyAlways, "etcd")[0]
			c.Annotate(map[string]string{corev1.MirrorPodAnnotationKey: "0123abcd"})
			c.Start()
			c.Write("elected")
			s.updateTargets(t, set, targetOf(c, "__pod_uid__", uid))
			time.Sleep(5 * time.Second)
			sink.expect(t, want...)
		})
	}
	f("0123abcd", "elected")
	f("", "elected") // the UID of the mirror pod
	f("another-pod")
}

// After a change of its manifest, a static pod runs before its mirror pod is replaced.
func TestStaticPodIsReadWhenItsMirrorAppears(t *testing.T) {
	runSource(t, func(api *kubefake.Kubelet, s *Source, set Settings, sink *recordingSink) {
		const uid = "0123456789abcdef0123456789abcdef"
		c := api.Add("kube-system", "etcd-n1", corev1.RestartPolicyAlways, "etcd")[0]
		c.Start()
		c.Write("elected")
		s.updateTargets(t, set, targetOf(c, "__pod_uid__", uid))
		time.Sleep(time.Minute)
		sink.expect(t)
		c.Annotate(map[string]string{corev1.MirrorPodAnnotationKey: uid})
		time.Sleep(time.Minute)
		sink.expect(t, "elected")
	})
}
