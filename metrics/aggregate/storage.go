package aggregate

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

// A storage keeps the state of a node in a file. Without the file, a restart loses only the
// increases while the node was down, so failures are reported and not returned.
type storage struct {
	disk     vfs.FS // nil: nothing is stored
	name     string
	log      *slog.Logger
	requests chan struct{}

	self         string
	identifyFile func(name string) (string, error)

	saving    accounting.Operation
	mayExist  bool
	isFailing bool
}

func newStorage(cfg *Config) storage {
	name := filepath.Join(cfg.Dir, "state")
	return storage{
		disk:         cfg.FS,
		name:         name,
		log:          cfg.Log,
		requests:     make(chan struct{}, 1),
		self:         cfg.Self,
		identifyFile: cfg.IdentifyFile,
		mayExist:     cfg.FS != nil,
		saving: accounting.Operation{
			Conditions: cfg.Flow.Ledger().Conditions(),
			Code:       condition.StorageFailing,
			Endpoint:   name,
			Effect:     "if all nodes stop, the increases until they start are not counted",
		},
	}
}

// load passes the file to restore, if there is one.
func (s *storage) load(restore func(file []byte) error) {
	if s.disk == nil {
		return
	}

	file, err := atomicfile.Read(s.disk, s.name)
	if err == nil {
		err = restore(file)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.log.Warn("cannot read the saved state; the increases since it was saved are not counted",
			"path", s.name, "err", err)
		s.saving.Conditions.Record(condition.Condition{
			Code:     condition.StorageFailing,
			Endpoint: filepath.Dir(s.name), // the next save would end a condition of the file
			Detail:   err.Error() + "; the increases since the state was saved are not counted",
		})
	}
}

// requestSave does not block, so that a slow disk delays no write.
func (s *storage) requestSave() { syncs.Notify(s.requests) }

// saveOnRequest calls save after requestSave, until ctx is done.
func (s *storage) saveOnRequest(ctx context.Context, save func()) {
	for {
		select {
		case <-s.requests:
			save()
		case <-ctx.Done():
			return
		}
	}
}

// loadState continues the runs of the previous process if possible, or else loads its baselines.
func (r *runner) loadState() {
	hasResumed := r.storage.tryResume(func(file []byte) (err error) {
		r.useNode(func(now time.Time) { err = r.node.Resume(now, file) })
		return err
	})
	if hasResumed {
		return
	}

	r.storage.load(func(file []byte) (err error) {
		r.useNode(func(now time.Time) { err = r.node.Restore(now, file) })
		return err
	})
}

// saveHandover saves the states and queues of a node that has stopped, and syncs.
func (r *runner) saveHandover() {
	var parts, fallback []wire.Part
	r.useNode(func(time.Time) {
		parts = r.node.ListHandover()
		fallback = r.node.ListSaved()
	})

	if len(parts) == 0 {
		r.storage.remove()
		return
	}

	// The state file comes first, because the handover file names its identity.
	r.storage.write(fallback, true)
	r.storage.writeHandover(parts)
}

// saveState saves the states of the shards.
func (r *runner) saveState() {
	var parts []wire.Part
	r.useNode(func(time.Time) {
		// The file is written without the lock, while a write of a shard could reuse the memory of its state.
		r.node.PinStates(true)
		parts = r.node.ListStates()
	})
	defer r.useNode(func(time.Time) { r.node.PinStates(false) })

	if len(parts) == 0 {
		r.storage.remove()
		return
	}
	r.storage.write(parts, false)
}

func (s *storage) write(parts []wire.Part, mustSync bool) {
	if s.disk == nil {
		return
	}

	write := atomicfile.WriteUnsynced
	if mustSync {
		write = atomicfile.Write
	}
	chunks := wire.EncodeFile(time.Now().UnixMilli(), parts)
	err := s.disk.MkdirAll(filepath.Dir(s.name))
	if err == nil {
		err = write(s.disk, s.name, chunks...)
	}
	s.mayExist = true

	if err != nil {
		if !s.isFailing {
			s.log.Warn("cannot save the state; if all nodes stop, the increases until they start are not counted",
				"path", s.name, "err", err)
		}
		s.remove() // the next process would count the increases since an older file again
	}
	s.isFailing = err != nil
	s.saving.Observe(err)
}

func (s *storage) remove() {
	if s.mayExist {
		err := s.disk.Remove(s.name)
		s.mayExist = err != nil && !errors.Is(err, fs.ErrNotExist)
	}
}
