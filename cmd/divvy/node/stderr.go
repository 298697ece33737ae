package node

import (
	"bufio"
	"fmt"
	"log"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"
)

// captureStderr sends the lines that libraries write to os.Stderr, or to the standard logger, to
// logger, which masks secrets. The runtime writes its crash reports to the file descriptor, which
// does not change.
func captureStderr(logger *slog.Logger) (restore func(), err error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("capture standard error: %w", err)
	}

	stderr := os.Stderr
	output := log.Writer()
	os.Stderr = w
	log.SetOutput(slog.NewLogLogger(logger.Handler(), slog.LevelWarn).Writer()) // at once, since log.Fatal exits

	var copying sync.WaitGroup
	copying.Go(func() {
		lines := bufio.NewReader(r)
		for {
			line, err := lines.ReadString('\n')
			line = strings.TrimSpace(line)
			if line != "" {
				logger.Warn(line)
			}
			if err != nil {
				return
			}
		}
	})

	return func() {
		os.Stderr = stderr
		log.SetOutput(output)

		_ = r.SetReadDeadline(time.Now().Add(time.Second)) // a child process may have inherited w
		_ = w.Close()
		copying.Wait()
		_ = r.Close()
	}, nil
}
