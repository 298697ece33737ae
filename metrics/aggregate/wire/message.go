package wire

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
)

// version begins every request, response and file:
//
//	request   version  part*
//	response  version  one Verdict for each part
//	file      version  time: varint  part*  CRC-32C of the preceding bytes: 4 bytes
//
//	part      type: byte  shard: byte  two fields  data: string
//
// The fields are the group (uvarint) and 0 for a descriptor, the count (uvarint) and the lowest
// time (varint) for a segment, and the offset (uvarint) and the total size (varint) for a state.
const version = 1

// A PartType says what a Part carries.
type PartType uint8

// The types of parts. The last three carry a piece of a shard's state.
const (
	DescriptorPart PartType = iota + 1
	SegmentPart
	Checkpoint // its owner continues to write the run
	Released   // no node may continue the run
	Final      // the recipient, and no other node, may continue the run
)

// A Part is one element of a request or file.
type Part struct {
	Type  PartType
	Shard int
	Data  []byte

	Group GroupID // of a descriptor

	Count      int // of a segment
	MinTime    int64
	IsReusable bool // see Segment; it is not encoded

	Offset, Total int // of a piece of a state, in bytes
}

// maxPartHeader is the size of a part without its data, at most.
const maxPartHeader = 2 + 3*binary.MaxVarintLen64

// Size returns an upper bound of the encoded size.
func (p *Part) Size() int { return maxPartHeader + len(p.Data) }

// A Verdict is the response to a part.
type Verdict uint8

// The verdicts.
const (
	Rejected         Verdict = iota // the part had no effect
	Accepted                        // the recipient is responsible for the part
	LacksDescriptors                // like Accepted; the shard has groups without a descriptor
	Stopping                        // the response to NewHello of a node that accepts no more parts
)

// AppendRequest appends a request. One without parts only asks whether the component exists.
func AppendRequest(b []byte, parts []Part) []byte {
	size := 1
	for i := range parts {
		size += parts[i].Size()
	}

	b = append(slices.Grow(b, size), version)
	for i := range parts {
		b = append(appendPartHeader(b, &parts[i]), parts[i].Data...)
	}
	return b
}

func appendPartHeader(b []byte, p *Part) []byte {
	b = append(b, byte(p.Type), byte(p.Shard))
	switch p.Type {
	case DescriptorPart:
		b = binary.AppendVarint(binary.AppendUvarint(b, uint64(p.Group)), 0)
	case SegmentPart:
		b = binary.AppendVarint(binary.AppendUvarint(b, uint64(p.Count)), p.MinTime)
	default:
		b = binary.AppendVarint(binary.AppendUvarint(b, uint64(p.Offset)), int64(p.Total))
	}
	return binary.AppendUvarint(b, uint64(len(p.Data)))
}

// DecodeRequest decodes a request. The parts point into data.
func DecodeRequest(data []byte) ([]Part, error) {
	d := NewDecoder(data)
	if err := checkVersion(&d); err != nil {
		return nil, err
	}
	return decodeParts(&d)
}

func checkVersion(d *Decoder) error {
	if v := d.Byte(); v != version && d.Err() == nil {
		return fmt.Errorf("the format has version %d, and this node reads only %d", v, version)
	}
	return d.Err()
}

func decodeParts(d *Decoder) (parts []Part, err error) {
	for d.Len() > 0 {
		parts = append(parts, decodePart(d))
	}
	if err := d.Err(); err != nil {
		return nil, err
	}
	return parts, nil
}

func decodePart(d *Decoder) Part {
	p := Part{Type: PartType(d.Byte()), Shard: int(d.Byte())}
	first := d.Uvarint()
	second := d.Varint()
	p.Data = d.Bytes()

	isValid := false
	switch p.Type {
	case DescriptorPart:
		p.Group = GroupID(first)
		_, err := DecodeDescriptor(string(p.Data))
		isValid = err == nil
	case SegmentPart:
		p.Count = int(first)
		p.MinTime = second
		isValid = first <= uint64(len(p.Data))
	case Checkpoint, Released, Final:
		p.Offset = int(first)
		p.Total = int(second)
		isValid = p.Offset >= 0 && p.Offset <= p.Total && len(p.Data) <= p.Total-p.Offset
	}

	if !isValid {
		d.Fail()
	}
	return p
}

// EncodeResponse encodes a response.
func EncodeResponse(verdicts []Verdict) []byte {
	b := []byte{version}
	for _, v := range verdicts {
		b = append(b, byte(v))
	}
	return b
}

// DecodeResponse decodes the response to a request with the given number of parts.
func DecodeResponse(data []byte, parts int) ([]Verdict, error) {
	d := NewDecoder(data)
	if err := checkVersion(&d); err != nil {
		return nil, err
	}

	verdicts := make([]Verdict, parts)
	for i := range verdicts {
		verdicts[i] = Verdict(d.Byte())
		if verdicts[i] > Stopping {
			d.Fail()
		}
	}
	return verdicts, d.Finish()
}

// EncodeFile encodes the parts that a node saves at the given time, as consecutive chunks of the file.
// The data of a large part is a chunk of its own, and is not copied.
func EncodeFile(savedAt int64, parts []Part) (chunks [][]byte) {
	// Each chunk costs a write, so small parts are cheaper to copy.
	const largeBytes = 8 << 10

	b := binary.AppendVarint([]byte{version}, savedAt)
	for i := range parts {
		p := &parts[i]
		b = appendPartHeader(b, p)
		if len(p.Data) < largeBytes {
			b = append(b, p.Data...)
			continue
		}
		chunks = append(chunks, b, p.Data)
		b = nil
	}

	var checksum uint32
	for _, chunk := range chunks {
		checksum = crc32.Update(checksum, castagnoli(), chunk)
	}
	checksum = crc32.Update(checksum, castagnoli(), b)
	return append(chunks, binary.LittleEndian.AppendUint32(b, checksum))
}

// DecodeFile decodes a file. The parts point into data.
func DecodeFile(data []byte) (savedAt int64, parts []Part, err error) {
	end := len(data) - crc32.Size
	if end < 0 || binary.LittleEndian.Uint32(data[end:]) != crc32.Checksum(data[:end], castagnoli()) {
		return 0, nil, ErrMalformed
	}

	d := NewDecoder(data[:end])
	if err := checkVersion(&d); err != nil {
		return 0, nil, err
	}
	savedAt = d.Varint()
	parts, err = decodeParts(&d)
	return savedAt, parts, err
}

func castagnoli() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) }
