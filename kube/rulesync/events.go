package rulesync

import (
	"context"
	"log/slog"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
)

// An eventRecorder creates Kubernetes Events for rejected objects, because their authors check the
// object rather than the collector's log.
type eventRecorder struct {
	client    kubernetes.Interface
	log       *slog.Logger
	kind      string               // Kubernetes kind of the objects
	reported  map[[2]string]string // the last error, by namespace and name
	forbidden bool                 // the service account may not create events
}

func newEventRecorder(client kubernetes.Interface, log *slog.Logger, kind string) *eventRecorder {
	return &eventRecorder{client: client, log: log, kind: kind, reported: map[[2]string]string{}}
}

// recordErrors logs each new error and creates an Event for it. list has all objects.
func (r *eventRecorder) recordErrors(ctx context.Context, list []Object) {
	before := r.reported
	r.reported = map[[2]string]string{}

	for _, o := range list {
		if o.Err == "" {
			continue
		}

		key := [2]string{o.Namespace, o.Name}
		r.reported[key] = o.Err
		if before[key] == o.Err {
			continue
		}

		r.log.Warn("an object was rejected", "kind", r.kind, "object", o.Namespace+"/"+o.Name, "err", o.Err)
		if r.forbidden {
			continue
		}

		err := r.createEvent(ctx, o)
		if apierrors.IsForbidden(err) {
			r.forbidden = true
			r.log.Info("cannot create events for rejected objects: the service account lacks permission", "err", err)
		}
	}
}

// createEvent creates a warning Event with the error of o.
func (r *eventRecorder) createEvent(ctx context.Context, o Object) error {
	reason := "RulesRefused"
	version := "monitoring.coreos.com/v1"
	if r.kind == alertmanagerConfig {
		reason = "ConfigurationRefused"
		version = "monitoring.coreos.com/v1alpha1"
	}

	now := metav1.NewTime(time.Now())
	event := &corev1.Event{
		GenerateName: o.Name + ".",
		Namespace:    o.Namespace,
		InvolvedObject: corev1.ObjectReference{
			APIVersion: version,
			Kind:       r.kind,
			Namespace:  o.Namespace,
			Name:       o.Name,
			UID:        types.UID(o.UID),
		},
		Type:           corev1.EventTypeWarning,
		Reason:         reason,
		Message:        o.Err[:min(len(o.Err), 1000)],
		Source:         corev1.EventSource{Component: "divvy"},
		FirstTimestamp: now,
		LastTimestamp:  now,
		Count:          1,
	}

	_, err := r.client.CoreV1().Events(o.Namespace).Create(ctx, event, metav1.CreateOptions{})
	return err
}
