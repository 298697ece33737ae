package node

import (
	"bytes"
	"fmt"
	"log"
	"log/slog"
	"os"
	"strings"
	"testing"
)

func TestOutputOfLibrariesReachesTheLog(t *testing.T) {
	var out bytes.Buffer
	stderr := os.Stderr
	restore, err := captureStderr(slog.New(slog.NewTextHandler(&out, nil)))
	if err != nil {
		t.Fatal(err)
	}
	log.Print("first")
	fmt.Fprint(os.Stderr, "second\n\nthird")
	restore()
	got := out.String()
	if strings.Count(got, "level=WARN") != 3 || !strings.Contains(got, "first") || !strings.Contains(got, "msg=third") || os.Stderr != stderr {
		t.Errorf("the log is %q", got)
	}
}
