package filewatch

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestEmptyUserListAppliesOnlyAfterADelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "users")
		write := func(content string) {
			if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		f := func(content string, after time.Duration, want bool) {
			t.Helper()
			write("u:old")
			w := NewCredentialWatch(Credentials{{path, userList}})
			time.Sleep(time.Hour)

			write(content)
			_, _ = w.Poll() // notices the write
			time.Sleep(after)

			if got, err := w.Poll(); got != want || err != nil {
				t.Errorf("%q after %s: got %t, %v; want %t", content, after, got, err, want)
			}
		}
		f("", 29*time.Second, false)
		f("", 30*time.Second, true)
		f("\n", 2*time.Second, true)
		f("u:renewed", 2*time.Second, true)
	})
}
