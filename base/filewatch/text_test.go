package filewatch

import "testing"

func TestTextIsReadInEachEncoding(t *testing.T) {
	f := func(content, want string) {
		t.Helper()
		if got := Text([]byte(content)); got != want {
			t.Errorf("%q is read as %q; want %q", content, got, want)
		}
	}
	f("é\n", "é\n")
	f("\xef\xbb\xbfé\n", "é\n")
	f("\xff\xfe\xe9\x00\n\x00", "é\n")
	f("\xfe\xff\x00\xe9\x00\n", "é\n")
	f("\xff\xfe", "")
	f("", "")
	f("\xff\xfe\xe9", "\xff\xfe\xe9") // invalid UTF-16 is returned unchanged
	f("Z\xfcrich", "Z\xfcrich")
}
