package kubestate

import (
	"cmp"
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// A Status describes the watches of a node.
type Status struct {
	Watched []Shard       // sorted
	Age     time.Duration // of the oldest state whose watch fails; 0: there is none
	Err     error         // the missing permissions, and one of the other errors

	// IsPrimed reports whether the node is ready to serve its shards.
	IsPrimed bool
}

// primeTimeout is how long a resource that cannot be listed keeps a node from serving the others.
// It counts from the latest first list, because thousands of namespaces can take longer.
const primeTimeout = 30 * time.Second

// summariseMirrors returns the status of a session, without Watched.
func summariseMirrors(mirrors []*mirror) Status {
	var status Status
	var hasListed, isWaiting, isProgressing bool
	for _, m := range mirrors {
		age, isListed := m.measureAge()
		if !isListed {
			isWaiting = isWaiting || !m.watch.Denied()
			continue
		}

		hasListed = true
		isProgressing = isProgressing || time.Since(m.loadListTime()) <= primeTimeout
		if m.watch.Err() != nil {
			status.Age = max(status.Age, age)
		}
	}

	hasTimedOut := hasListed && !isProgressing
	status.IsPrimed = !isWaiting || hasTimedOut
	status.Err = joinErrors(mirrors)
	return status
}

// joinErrors returns one error for each forbidden resource. It adds only the first other error,
// because an outage affects all watches alike.
func joinErrors(mirrors []*mirror) error {
	var errs []error
	var other error
	isReported := map[string]bool{}

	for _, m := range mirrors {
		err := m.watch.Err()

		// Every API server has namespaces, so without them the URL is wrong.
		isUnserved := apierrors.IsNotFound(err) && m.watch.Key.Resource != "namespaces"

		switch {
		case err == nil, isUnserved:
		case !apierrors.IsForbidden(err):
			other = cmp.Or(other, err)
		case !isReported[m.watch.Key.Resource]:
			isReported[m.watch.Key.Resource] = true
			errs = append(errs, err)
		}
	}
	return errors.Join(append(errs, other)...)
}
