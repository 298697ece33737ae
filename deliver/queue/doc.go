// Package queue is a first-in, first-out queue that keeps records on disk until they are
// acknowledged.
//
// A Queue owns one directory. Append adds records with one write. Next returns them in order, from
// memory if they are still cached and otherwise from their file. Ack acknowledges records, in any
// order. All records below the low watermark are acked. The watermark is written by each Ack that
// moves it, and synced each second. Delivery resumes there after a restart: at least once, and in
// order.
//
//	0000000001.log   segments: oldest first, the last one is being written
//	0000000002.log
//	0000000000.damaged  a quarantined segment: damaged, and kept after delivery
//	cursor           the watermark, in two slots
//	lock             held (flock) while a Queue is open
//
// # Structure
//
// A Queue coordinates these parts:
//
//	recovery         reads the directory during Open
//	index            tracks all records in memory; shared by the parts below
//	writer           numbers records and serialises changes to segments
//	  dirLock        locks the directory
//	  segmentWriter  creates and appends to segment files
//	  retention      deletes and quarantines segment files
//	syncer           calls fsync without blocking the writer
//	reader           returns records from memory or from files
//	cursorFile       stores the watermark
//
// # Format
//
// All numbers are little-endian and all checksums are CRC-32C. A segment starts with
//
//	| "divvylog" | version uint32 | check uint32 | id uint64 | first uint64 |
//
// where id is the number in the file name, first is the sequence number of the first record, and
// check covers the other fields. Records follow without gaps:
//
//	 0  magic   [4]byte  F5 64 76 71
//	 4  check   uint32   of bytes 8 to 55, mixed with id and the offset in the file
//	 8  crc     uint32   of the payload
//	12  length  uint32   of the payload
//	16  seq     uint64   rises by one, with gaps
//	24  min     int64    Unix ms
//	32  max     int64    Unix ms
//	40  items   uint32
//	44  lane    uint16
//	46  lanes   uint16
//	48  kind    uint8
//	49  order   [7]byte  42 bits Written, 14 bits Written-Barrier+1 (0: no barrier);
//	                     versions up to 0.2.0 write zeros and ignore the field
//	56  payload [length]byte
//
// After an invalid header, the reader searches for the next magic number that starts a valid one.
// The checksum depends on the position, so a copy of a record inside a payload is not mistaken for
// a record. The cursor file has slots at 0 and 4096:
//
//	| "divvycur" | generation uint64 | watermark uint64 | check uint32 |
//
// The slot with the higher generation is current. Even generations are at 0, odd ones at 4096.
// Between two syncs only one slot is written.
//
// # Invariants
//
// Invariant: Next returns only complete records that were passed to Append, in that order.
// Invariant: once Append has returned nil, the records survive kill -9, unless Stats.Degraded is
// set.
// Invariant: kill -9 repeats only records in flight, and acked records that follow one in flight.
// Invariant: unacked records are deleted only to enforce MaxBytes and Budget. Damaged files are
// never deleted and never make Open fail.
// Invariant: a damaged record is skipped; the rest of its segment is delivered.
// Invariant: apart from the cursor, a Queue writes only to files that it created: each Open starts a
// new segment.
// Invariant: if the files of an open Queue are deleted, it detects that within four SyncEvery
// periods, counts the lost records, and stores later records in new files.
//
// # Assumptions and limitations
//
// The disk must keep the writes to one file in order until the power fails, honour fsync, and write
// a sector of the cursor atomically. A power cut loses at most the records appended since the last
// fsync (SyncEvery). Quarantined segments do not count against MaxBytes; an operator must inspect
// and delete them. A file truncated within its last record is indistinguishable from the result of
// a crash, and is not reported. Records that are buffered in memory while writes fail are lost with
// the process. A write that stalls counts as failed (vfs.WithTimeout), but Open, Sync and Close wait
// for the disk. Open reads the header of every remaining record. If the directory cannot be listed,
// the Queue uses only memory until the next Open.
//
// If the lock file is deleted, another process can open the directory before this one locks it
// again. The other process then owns the directory: this Queue stops writing, delivers its records
// and uses only memory until the next Open. Records that both have are delivered twice, and records
// appended here since the deletion are lost if this process is killed.
//
// It is not a message broker: there is one consumer, no topics, no seeking.
package queue
