package aggregate

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

// The handover file lets the next process continue the runs of one that has stopped cleanly:
//
//	the node's name, quoted   space   the identity of the state file   newline   see wire.EncodeFile
//
// Only one process may use it, once. The state file has another identity in a copy or a restored
// backup, and after any process has saved its state.

func (s *storage) handoverName() string { return filepath.Join(filepath.Dir(s.name), "handover") }

func (s *storage) formatHandoverHeader() ([]byte, error) {
	identity, err := s.identifyFile(s.name)
	return fmt.Appendf(nil, "%q %s\n", s.self, identity), err
}

// writeHandover must follow the last write of the state file.
func (s *storage) writeHandover(parts []wire.Part) {
	// After a failed write there is no state file whose identity the header could name.
	if s.disk == nil || s.isFailing {
		return
	}

	header, err := s.formatHandoverHeader()
	if err == nil {
		chunks := append([][]byte{header}, wire.EncodeFile(time.Now().UnixMilli(), parts)...)
		err = atomicfile.Write(s.disk, s.handoverName(), chunks...)
	}
	if err != nil {
		s.log.Warn("cannot save the runs; counters start as new series", "path", s.handoverName(), "err", err)
	}
}

// tryResume passes the handover file to resume if this process may use it, and reports success.
func (s *storage) tryResume(resume func(file []byte) error) bool {
	if s.disk == nil {
		return false
	}

	file, err := s.takeHandover()
	if err == nil {
		err = resume(file)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.log.Info("cannot continue the saved runs; counters start as new series", "path", s.handoverName(), "err", err)
	}
	return err == nil
}

// takeHandover returns the handover file without its header, once no other process can use it.
func (s *storage) takeHandover() ([]byte, error) {
	file, err := atomicfile.Read(s.disk, s.handoverName())
	if err != nil {
		return nil, err
	}

	// The file is invalidated before its use. Otherwise a crash would let the next process continue the same
	// runs from older totals, and counters would fall.
	if err := s.invalidateHandover(); err != nil {
		return nil, err
	}

	header, err := s.formatHandoverHeader()
	if err != nil {
		return nil, err
	}
	file, ok := bytes.CutPrefix(file, header)
	if !ok {
		return nil, errors.New("the storage was copied, restored or used by another node")
	}
	return file, nil
}

// invalidateHandover overwrites the header before it removes the file, because a backup may consist
// of hard links.
func (s *storage) invalidateHandover() error {
	f, err := s.disk.Create(s.handoverName(), false)
	if err != nil {
		return err
	}

	_, err = f.WriteAt([]byte{0}, 0)
	return errors.Join(err, f.Sync(), f.Close(), s.disk.Remove(s.handoverName()))
}
