package kubepods

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"golang.org/x/time/rate"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/kube"
)

// requestTimeout limits requests that are not streamed.
const requestTimeout = 30 * time.Second

// An apiClient is a rate-limited client of the API server.
type apiClient struct {
	client  kubernetes.Interface
	limiter *rate.Limiter
}

// The rate limit of one node, in requests per second. Starting a log takes two or three requests.
const (
	minRate    = 100
	ratePerLog = 0.2 // so that all logs are started within 15 s
)

// newAPIClient returns a client for cfg. It makes no request.
func newAPIClient(cfg *rest.Config) (*apiClient, error) {
	cfg = rest.CopyConfig(cfg)
	cfg.UserAgent = "divvy"
	cfg.QPS = -1
	cfg.ContentType = "application/vnd.kubernetes.protobuf"
	cfg.AcceptContentTypes = cfg.ContentType + ",application/json"

	client, err := kubernetes.NewForConfig(cfg)
	if err != nil {
		return nil, fmt.Errorf("set up Kubernetes client: %w", err)
	}
	return &apiClient{client: client, limiter: rate.NewLimiter(minRate, minRate)}, nil
}

// scaleRateLimit sets the rate limit for n logs.
func (a *apiClient) scaleRateLimit(n int) {
	a.limiter.SetLimit(max(minRate, rate.Limit(float64(n)*ratePerLog)))
}

// getPod returns the pod of a container, or nil if it no longer exists.
func (a *apiClient) getPod(ctx context.Context, c container) (*corev1.Pod, error) {
	if err := a.limiter.Wait(ctx); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	pod, err := a.client.CoreV1().Pods(c.namespace).Get(ctx, c.pod, metav1.GetOptions{})
	isReplaced := err == nil && !hasUID(pod, c.uid)
	if apierrors.IsNotFound(err) || isReplaced {
		return nil, nil
	}
	return pod, kube.Question{Verb: "get", Resource: "pods", Namespace: c.namespace, Name: c.pod}.Wrap(err)
}

// hasUID reports whether uid identifies pod. A static pod has two UIDs: the API server's
// mirror pod has its own, and stores the kubelet's in an annotation.
func hasUID(pod *corev1.Pod, uid string) bool {
	return string(pod.UID) == uid || pod.Annotations[corev1.MirrorPodAnnotationKey] == uid
}

// isStaticUID reports whether uid is a kubelet's UID of a static pod. That is a 128-bit
// hash in hexadecimal, while the UIDs of the API server contain hyphens.
func isStaticUID(uid string) bool {
	return len(uid) == 32 && strings.Trim(uid, "0123456789abcdef") == ""
}

// A logRequest holds the options of a request for a log.
type logRequest struct {
	previous bool  // read the previous instance
	follow   bool  // stream until the container stops
	since    int64 // Unix s; 0: from the beginning
	last     bool  // read only the last line
}

// openLog returns the response body for r. It may block until the first line arrives.
func (a *apiClient) openLog(ctx context.Context, c container, r logRequest) (io.ReadCloser, error) {
	if err := a.limiter.Wait(ctx); err != nil {
		return nil, err
	}

	o := &corev1.PodLogOptions{Container: c.name, Previous: r.previous, Follow: r.follow, Timestamps: true}
	if r.since > 0 {
		o.SinceTime = &metav1.Time{Time: time.Unix(r.since, 0)}
	}
	if r.last {
		one := int64(1)
		o.TailLines = &one
	}

	body, err := a.client.CoreV1().Pods(c.namespace).GetLogs(c.pod, o).Stream(ctx)
	return body, kube.Question{Verb: "get", Resource: "pods/log", Namespace: c.namespace, Name: c.pod}.Wrap(err)
}
