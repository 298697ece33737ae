package wire

import (
	"encoding/binary"
	"unsafe"
)

// Copying labels is most of an encoder's work. The loops in this file are short of registers, so
// they use a pointer and an index instead of slices. They decode pair numbers inline, because a
// call per pair would cost as much as the copy.
//
// Invariant: no access is out of bounds, regardless of the table's contents. findPairs ensures that
// list has maxPair bytes per pair, intern that there is spare capacity for one label after the
// last, and the caller that out has space for the longest series.

const (
	maxLabel = 128 // bytes of the longest Label that is copied here
	maxPair  = 3   // bytes of the longest number of a pair that is read here
	refsSize = 4   // bytes of the longest references to a label, in 2.0
)

// copyLabels writes the labels of the first count pairs of list to out, which must have maxLabel
// bytes per pair. It returns the number of bytes written, or -1 if a label is longer than maxLabel.
func (t *pairTable) copyLabels(out, list []byte, count int) (n int) {
	to := unsafe.Pointer(unsafe.SliceData(out))
	from := unsafe.Pointer(unsafe.SliceData(list))
	all := unsafe.Pointer(unsafe.SliceData(t.bytes))
	offsets := t.offsets

	for i := 0; count > 0; count-- {
		p := pair(*byteAt(from, i))
		i++
		if p >= 0x80 {
			p = p&0x7f | pair(*byteAt(from, i))<<7
			i++
			if p >= 1<<14 {
				p = p&(1<<14-1) | pair(*byteAt(from, i))<<14
				i++
				if p >= 1<<21 {
					return -1
				}
			}
		}

		at := int(offsets[p])
		if at >= len(t.bytes) {
			return -1
		}

		size := int(*byteAt(all, at+1)) + 2
		*wordsAt(to, n) = *wordsAt(all, at)
		*wordsAt(to, n+16) = *wordsAt(all, at+16)
		if size > 32 {
			if size > maxLabel {
				return -1
			}
			for k := 32; k < size; k += 16 {
				*wordsAt(to, n+k) = *wordsAt(all, at+k)
			}
		}
		n += size
	}
	return n
}

// copyRefs writes the references of the first count pairs of list to out, which must have refsSize
// bytes per pair. It returns the number of bytes written, or -1 if a pair's references are longer
// or its number is too large.
func (s *symbolTable) copyRefs(out, list []byte, count int) (n int) {
	for i := 0; ; {
		n, i, count = s.copyShort(out, list, n, i, count)
		if count == 0 {
			return n
		}

		p, _ := binary.Uvarint(list[i:])
		if p >= 1<<21 {
			return -1
		}

		refs := s.encodeShortRefs(pair(p))
		if refs.size == 0 {
			return -1
		}
		s.short[p%uint64(len(s.short))] = refs
	}
}

// copyShort copies cached references from list[i:] to out[n:] until it reaches a pair that is not
// in s.short. It returns the updated n, i and count.
func (s *symbolTable) copyShort(out, list []byte, n, i, count int) (int, int, int) {
	to := unsafe.Pointer(unsafe.SliceData(out))
	from := unsafe.Pointer(unsafe.SliceData(list))
	short := &s.short

	for ; count > 0; count-- {
		p := pair(*byteAt(from, i))
		next := i + 1
		if p >= 0x80 {
			p = p&0x7f | pair(*byteAt(from, next))<<7
			next++
			if p >= 1<<14 {
				p = p&(1<<14-1) | pair(*byteAt(from, next))<<14
				next++
			}
		}

		refs := &short[p%pair(len(short))]
		if refs.pair != p || refs.size == 0 {
			break
		}

		*(*uint32)(unsafe.Add(to, n)) = refs.bytes
		n += int(refs.size)
		i = next
	}
	return n, i, count
}

func byteAt(p unsafe.Pointer, i int) *byte { return (*byte)(unsafe.Add(p, i)) }

func wordsAt(p unsafe.Pointer, i int) *[16]byte { return (*[16]byte)(unsafe.Add(p, i)) }
