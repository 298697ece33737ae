package kube

import (
	"context"
	"errors"
	"fmt"
	"net/url"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes"
)

// A Question describes a request to the API server, for May and for error messages.
type Question struct {
	Verb      string // get or list
	Resource  string // in the plural, such as pods
	Namespace string // empty: all, or the resource has none
	Name      string // of one object; empty for a list

	// Label and Field are selectors in kubectl syntax. An account may be allowed a filtered list
	// but not the full one.
	Label, Field string
}

// String formats q for messages, such as "get secrets shop/db" or "list pods in namespace shop".
func (q Question) String() string {
	switch {
	case q.Name != "":
		return fmt.Sprintf("%s %s %s/%s", q.Verb, q.Resource, q.Namespace, q.Name)
	case q.Namespace != "":
		return fmt.Sprintf("%s %s in namespace %s", q.Verb, q.Resource, q.Namespace)
	}
	return q.Verb + " " + q.Resource
}

// Wrap prefixes err with q and appends a remedy if one is known. It returns nil if err is nil. The
// URL of a failed request is omitted: q describes the request, and watch URLs are long and differ
// each time.
func (q Question) Wrap(err error) error {
	if failed := (*url.Error)(nil); errors.As(err, &failed) {
		err = failed.Err
	}

	switch {
	case err == nil:
		return nil
	case apierrors.IsForbidden(err):
		return fmt.Errorf("%s: %w; allow it in a role that is bound to the collector's account", q, err)
	}
	return fmt.Errorf("%s: %w", q, err)
}

// apiGroupPath returns the path of the API group that has the resource.
func apiGroupPath(resource string) string {
	switch resource {
	case "endpointslices":
		return "/apis/discovery.k8s.io/v1"
	case "ingresses":
		return "/apis/networking.k8s.io/v1"
	}
	return "/api/v1"
}

// May checks access to a list by requesting one of its objects, and returns the error of that
// request.
func May(ctx context.Context, c kubernetes.Interface, q Question) error {
	req := c.CoreV1().RESTClient().Get().
		AbsPath(apiGroupPath(q.Resource)).
		NamespaceIfScoped(q.Namespace, q.Namespace != "").
		Resource(q.Resource).
		Param("limit", "1")
	if q.Label != "" {
		req = req.Param("labelSelector", q.Label)
	}
	if q.Field != "" {
		req = req.Param("fieldSelector", q.Field)
	}

	return q.Wrap(req.Do(ctx).Error())
}
