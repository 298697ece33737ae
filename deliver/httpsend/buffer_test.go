package httpsend

import (
	"io"
	"testing"
)

func TestBufferIsNotReusedWhileItIsRead(t *testing.T) {
	first := NewBuffer()
	first.Bytes = append(first.Bytes[:0], "one"...)
	r := first.newReader()
	first.Release()
	if other := NewBuffer(); other == first {
		t.Fatal("the memory is reused while it is read")
	}
	text, err := io.ReadAll(r)
	if string(text) != "one" || err != nil {
		t.Errorf("read %q, %v", text, err)
	}
	for range 2 {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}
	if n := first.refs.Load(); n != 0 {
		t.Errorf("%d references are left", n)
	}
	if _, err := r.Read(make([]byte, 1)); err == nil {
		t.Error("a closed body can be read")
	}
}
