package receivers

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/k8sobjectsreceiver"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.uber.org/zap"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/otel/instrument"
)

// watchDuration is the time after which the server is to end a watch. One that lasts much longer hangs.
const watchDuration = 5 * time.Minute

// An objectStream reads one type of object in one namespace, or in all. The position of a watch is the
// resource version up to which all changes have been forwarded.
type objectStream struct {
	*objectReceiver
	object *k8sobjectsreceiver.K8sObjectsConfig
	client dynamic.ResourceInterface
	key    string // of the position
}

// run lists or watches the objects until ctx is done.
func (s *objectStream) run(ctx context.Context) {
	retry := backoff.Backoff{Min: time.Second, Max: 30 * time.Second}
	for ctx.Err() == nil {
		start := time.Now()
		read, interval := s.watchChanges, retry.Min
		if s.object.Mode != "watch" {
			read, interval = s.pullObjects, cmp.Or(s.object.Interval, time.Hour)
		}

		if err := read(ctx); err != nil && ctx.Err() == nil {
			s.reader.log.Warn("cannot read objects; retrying", zap.String("resource", s.object.Name), zap.Error(err))
			s.reader.reportFailure(fmt.Errorf("read %s: %w", s.object.Name, err))
			retry.Wait(ctx)
			continue
		}

		retry.Reset()
		backoff.Sleep(ctx, interval-time.Since(start))
	}
}

// listObjects returns the objects at a resource version, or the current ones if that is empty.
func (s *objectStream) listObjects(ctx context.Context, version string) (*unstructured.UnstructuredList, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()

	options := s.buildOptions(version)
	if version != "" {
		options.ResourceVersionMatch = metav1.ResourceVersionMatchExact
	}
	return s.client.List(ctx, options)
}

func (s *objectStream) buildOptions(version string) metav1.ListOptions {
	return metav1.ListOptions{
		LabelSelector:   s.object.LabelSelector,
		FieldSelector:   s.object.FieldSelector,
		ResourceVersion: version,
	}
}

func (s *objectStream) pullObjects(ctx context.Context) error {
	list, err := s.listObjects(ctx, s.object.ResourceVersion)
	if err != nil {
		return err
	}

	s.reader.reportData()
	if len(list.Items) == 0 {
		return nil
	}
	return s.forwardRecords(ctx, buildObjectRecords(s.object.Name, "", list.Items...))
}

// watchChanges forwards the changes after the position, until the server ends the watch.
func (s *objectStream) watchChanges(ctx context.Context) error {
	if s.reader.positions.get(s.key) == nil {
		if err := s.startPosition(ctx); err != nil {
			return err
		}
	}

	version := string(s.reader.positions.get(s.key))
	err := s.watchAfter(ctx, version)
	if apierrors.IsResourceExpired(err) || apierrors.IsGone(err) {
		return s.forwardChanged(ctx, parseVersion(s.reader.positions.get(s.key)))
	}
	return err
}

// startPosition sets the position of the very first watch.
func (s *objectStream) startPosition(ctx context.Context) error {
	_, isLost := s.reader.positions.findLoss()
	if s.cfg.IncludeInitialState || isLost {
		return s.forwardChanged(ctx, 0)
	}

	version := s.object.ResourceVersion
	if parseVersion(version) == 0 {
		list, err := s.listObjects(ctx, "")
		if err != nil {
			return err
		}
		version = list.GetResourceVersion()
	}
	s.savePosition(version)
	return nil
}

// forwardChanged forwards the current state of the objects that have changed after a version, or of all
// if that is 0. It replaces the changes that the server no longer has.
func (s *objectStream) forwardChanged(ctx context.Context, after uint64) error {
	list, err := s.listObjects(ctx, "")
	if err != nil {
		return err
	}

	// In this order, an interrupted list can be resumed like a watch.
	slices.SortStableFunc(list.Items, func(a, b unstructured.Unstructured) int {
		return cmp.Compare(parseVersion(a.GetResourceVersion()), parseVersion(b.GetResourceVersion()))
	})
	for _, object := range list.Items {
		if after > 0 && parseVersion(object.GetResourceVersion()) <= after {
			continue
		}
		if err := s.forwardChange(ctx, watch.Added, object); err != nil {
			return err
		}
	}

	s.savePosition(list.GetResourceVersion())
	return nil
}

func (s *objectStream) watchAfter(ctx context.Context, version string) error {
	request, cancel := context.WithTimeout(ctx, watchDuration+listTimeout)
	defer cancel()

	options := s.buildOptions(version)
	options.AllowWatchBookmarks = true
	options.TimeoutSeconds = new(int64(watchDuration.Seconds()))
	changes, err := s.client.Watch(request, options)
	if err != nil {
		return err
	}
	defer changes.Stop()
	s.reader.reportData()

	for change := range changes.ResultChan() {
		object, ok := change.Object.(*unstructured.Unstructured)
		switch {
		case !ok || change.Type == watch.Error:
			return apierrors.FromObject(change.Object)
		case change.Type == watch.Bookmark || slices.Contains(s.object.ExcludeWatchType, change.Type):
			s.savePosition(object.GetResourceVersion())
		default:
			if err := s.forwardChange(ctx, change.Type, *object); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *objectStream) forwardChange(ctx context.Context, change watch.EventType, object unstructured.Unstructured) error {
	if err := s.forwardRecords(ctx, buildObjectRecords(s.object.Name, change, object)); err != nil {
		return err
	}
	s.savePosition(object.GetResourceVersion())
	return nil
}

// forwardRecords returns an error only if ctx is done first. Records that are rejected permanently are skipped.
func (s *objectStream) forwardRecords(ctx context.Context, records plog.Logs) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}

	err := s.reader.forward(ctx, records)
	s.report.EndLogsOp(s.report.StartLogsOp(ctx), "k8sobjects", records.LogRecordCount(), err)
	if err != nil {
		return ctx.Err()
	}
	return nil
}

func (s *objectStream) savePosition(version string) {
	// Without a version, a watch would begin with all existing objects.
	if err := s.reader.positions.set(s.key, []byte(cmp.Or(version, "1")), noMirror); err != nil {
		s.reader.log.Error(instrument.SaveFailed, zap.Error(err))
	}
}

// parseVersion returns a resource version as a number, or 0.
func parseVersion[T string | []byte](version T) uint64 {
	n, _ := strconv.ParseUint(string(version), 10, 64)
	return n
}

// EncodeVersions returns the positions of a receiver of KubernetesObjects for another node.
func (p *Positions) EncodeVersions() []byte { return p.copyStored().encode() }

// AdoptVersions stores those positions in a result of EncodeVersions that are later than its own. It
// ignores anything else.
func (p *Positions) AdoptVersions(data []byte, log *zap.Logger) {
	p.load(log)

	peer, _ := decodePositions(data)
	for key, version := range peer.Values {
		if parseVersion(version) > parseVersion(p.get(key)) {
			_ = p.set(key, version, noMirror) // the next change reports a failing disk
		}
	}
}

// objectScope is the scope of the records of the Collector's receiver.
const objectScope = "github.com/open-telemetry/opentelemetry-collector-contrib/receiver/k8sobjectsreceiver"

// buildObjectRecords returns a record for each object, with a resource for each namespace. change is
// empty for objects that are pulled.
func buildObjectRecords(resource string, change watch.EventType, objects ...unstructured.Unstructured) plog.Logs {
	all := plog.NewLogs()
	byNamespace := map[string]plog.ScopeLogs{}
	for _, object := range objects {
		namespace := object.GetNamespace()
		if _, exists := byNamespace[namespace]; !exists {
			r := all.ResourceLogs().AppendEmpty()
			if namespace != "" {
				r.Resource().Attributes().PutStr("k8s.namespace.name", namespace)
			}
			byNamespace[namespace] = r.ScopeLogs().AppendEmpty()
			byNamespace[namespace].Scope().SetName(objectScope)
		}

		record := byNamespace[namespace].LogRecords().AppendEmpty()
		record.SetObservedTimestamp(pcommon.NewTimestampFromTime(time.Now()))
		record.Attributes().PutStr("k8s.resource.name", resource)

		body := object.Object
		if change != "" {
			body = map[string]any{"type": string(change), "object": object.Object}
			record.Attributes().PutStr("event.domain", "k8s")
			record.Attributes().PutStr("event.name", object.GetName())
		}
		_ = record.Body().FromRaw(body) // it has only the types of JSON
	}
	return all
}
