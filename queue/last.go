package queue

import "hash/crc32"

// Last calls f, in order, with the records that start in the last maxBytes of the queue's files,
// whether or not they are acked. It does not affect Next. To read the records of the previous
// process, call it before Run, which deletes acked segments. The record's Payload is valid until f
// returns.
func (l *Log) Last(maxBytes int64, f func(Record)) {
	var list []segment // as they are now
	l.mu.Lock()
	for i := len(l.segs) - 1; i >= 0 && maxBytes > 0; i-- {
		if s := *l.segs[i]; !s.deleted {
			maxBytes -= s.size
			list = append(list, s)
		}
	}
	l.mu.Unlock()
	for i := len(list) - 1; i >= 0; i-- {
		s := list[i]
		if i == len(list)-1 {
			s.start = max(s.start, -maxBytes)
		}
		l.reread(s, f)
	}
}

// reread calls f with each whole record of s.
func (l *Log) reread(s segment, f func(Record)) {
	file, err := l.cfg.FS.Open(l.path(s.fileName()))
	if err != nil {
		return // Next says so
	}
	defer file.Close()
	sc := &scanner{f: file, id: s.id, size: s.size}
	var payload []byte
	for off := s.start; ; {
		h, at, ok := sc.findRecord(off)
		if !ok {
			return
		}
		if cap(payload) < int(h.length) {
			payload = make([]byte, h.length)
		}
		payload = payload[:h.length]
		readPages(file, payload, at+headerBytes)
		if crc32.Checksum(payload, castagnoli) == h.crc {
			f(h.toRecord(payload))
		}
		off = at + h.size()
	}
}
