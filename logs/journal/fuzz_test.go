package journal

import (
	"bytes"
	"encoding/binary"
	"testing"
)

// A patchedFile is content with some 8-byte words replaced, to simulate corruption.
type patchedFile struct {
	content []byte
	words   []byte // repeated: offset in words (4 bytes), new word (8 bytes)
}

// ReadAt reads the patched content.
func (p patchedFile) ReadAt(b []byte, at int64) (int, error) {
	n, err := bytes.NewReader(p.content).ReadAt(b, at)
	for w := p.words; len(w) >= 12; w = w[12:] {
		from := int64(binary.LittleEndian.Uint32(w))*8%int64(len(p.content)) - at
		for i, c := range w[4:12] {
			if i := from + int64(i); i >= 0 && i < int64(n) {
				b[i] = c
			}
		}
	}
	return n, err
}

// For any file content, reading terminates and lines stay within their limit.
func FuzzFile(f *testing.F) {
	content := map[bool][]byte{true: loadSample(f, "compact.journal"), false: loadSample(f, "regular.journal")}
	patch := func(list ...uint64) []byte {
		var b []byte
		for i := 0; i < len(list); i += 2 {
			b = binary.LittleEndian.AppendUint32(b, uint32(list[i]/8))
			b = binary.LittleEndian.AppendUint64(b, list[i+1])
		}
		return b
	}
	for _, compact := range []bool{true, false} {
		file, err := openFile(bytes.NewReader(content[compact]))
		if err != nil || !file.nextEntry() {
			f.Fatal(err)
		}
		array := file.arrayOffset
		entry := file.offset
		data := file.fields[0]
		f.Add(compact, []byte(nil))
		f.Add(compact, patch(96, 1<<62))             // a huge size
		f.Add(compact, patch(152, 1<<63, 96, 1<<61)) // and a huge number of entries
		f.Add(compact, patch(array+8, 1<<40, array+16, array))
		f.Add(compact, patch(array+24, entry|entry<<32))
		f.Add(compact, patch(entry+8, 1<<20))
		f.Add(compact, patch(entry+64, entry))
		f.Add(compact, patch(data, 1|objectZstd<<8, data+8, 1<<19))
		f.Add(compact, patch(data, 1|objectLZ4<<8, data+8, 1<<19))
		f.Add(compact, patch(data, 1|objectXZ<<8, data+8, 1<<19))
	}
	f.Fuzz(func(t *testing.T, compact bool, words []byte) {
		file, err := openFile(patchedFile{content[compact], words[:min(len(words), 1200)]})
		if err != nil {
			return
		}
		defer file.decompressor.close()
		c := newConverter(labelsOf("job", "j"), nil, nil, len(words)%2 == 0)
		file.seek(func(p entryCursor) bool { return p.number > uint64(len(words)) })
		var cache dataCache
		for n := 0; file.nextEntry(); n++ {
			if n > len(content[compact])/entryFields {
				t.Fatal("there are more entries than fit the file")
			}
			line, _, _ := c.convertEntry(file, &cache, nil)
			if len(line) > 8*maxLine {
				t.Fatalf("a line of %d bytes", len(line))
			}
			file.releaseBuffers()
		}
	})
}

// A cursor is either rejected or survives a round trip.
func FuzzCursor(f *testing.F) {
	f.Add("s=b579bddddc0241c681b9a3fe6ed8f2d4;i=1;b=22222222222222222222222222222222;m=f4240;t=6467f1bb68000;x=536a749dddf7a424")
	f.Fuzz(func(t *testing.T, text string) {
		p, err := parseCursor(text)
		if err != nil {
			return
		}
		if again, err := parseCursor(p.String()); err != nil || again != p {
			t.Errorf("%q is read as %v, and that as %v, %v", text, p, again, err)
		}
	})
}
