package receivers

import (
	"context"
	"errors"
	"fmt"

	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/operator"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/extension/xextension/storage"
)

// An operatorStorage is the operator.Persister of an input. It writes to the Positions of the
// component, and to a mirror, which is the extension in its argument storage.
//
// The mirror is read first, because it may be on a more durable disk, or come from another program.
// It keeps the positions under the receiver's name, so it is outdated if the last write had another
// receiver or another extension.
type operatorStorage struct {
	positions  *Positions
	mirror     operator.Persister // set when the input starts; has no effect without an extension
	mirrorName string
}

// noMirror is the mirrorName of a receiver without the argument storage.
const noMirror = "none"

func newOperatorStorage(p *Positions, receiver component.ID, extension *component.ID) *operatorStorage {
	s := &operatorStorage{positions: p, mirrorName: noMirror}
	if extension != nil {
		s.mirrorName = fmt.Sprint(receiver.Name(), " in ", extension.Name())
	}
	return s
}

// Get implements operator.Persister.
func (s *operatorStorage) Get(ctx context.Context, key string) ([]byte, error) {
	own := s.positions.copyStored()
	if own.Mirror != "" && own.Mirror != s.mirrorName {
		return own.Values[key], nil
	}

	value, err := s.mirror.Get(ctx, key)
	if value == nil && own.Values[key] != nil {
		return own.Values[key], nil
	}
	return value, err
}

// Set implements operator.Persister.
func (s *operatorStorage) Set(ctx context.Context, key string, value []byte) error {
	mirrorName := s.mirrorName
	mirrorErr := s.mirror.Set(ctx, key, value)
	if mirrorErr != nil {
		mirrorName = noMirror
	}
	return errors.Join(mirrorErr, s.positions.set(key, value, mirrorName))
}

// Delete implements operator.Persister. The library treats an empty value like none.
func (s *operatorStorage) Delete(ctx context.Context, key string) error { return s.Set(ctx, key, nil) }

// Batch implements operator.Persister.
func (s *operatorStorage) Batch(ctx context.Context, ops ...*storage.Operation) (err error) {
	for _, op := range ops {
		if op.Type == storage.Get {
			op.Value, err = s.Get(ctx, op.Key)
		} else {
			err = s.Set(ctx, op.Key, op.Value)
		}

		if err != nil {
			return err
		}
	}
	return nil
}
