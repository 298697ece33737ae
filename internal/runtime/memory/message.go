package memory

import (
	"fmt"
	"runtime/debug"
)

// messagesPerLimit leaves room for the copies that a client library makes of a message.
const messagesPerLimit = 16

// CheckMessage rejects a message from a server that is too large for the memory limit of the
// runtime. It is for clients that cannot reach an Account, such as the drivers of database/sql.
func CheckMessage(bytes int) error {
	if bytes <= 1<<20 {
		return nil
	}
	if limit := debug.SetMemoryLimit(-1) / messagesPerLimit; int64(bytes) > limit {
		return fmt.Errorf("a response is larger than %d MiB, which is 1/%d of the memory limit", max(1, limit>>20), messagesPerLimit)
	}
	return nil
}
