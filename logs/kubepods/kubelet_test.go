package kubepods

import (
	"bytes"
	"time"
)

// A fragment is a line of the file that a container runtime writes.
type fragment struct {
	at     int64 // Unix ns
	text   string
	stderr bool
	more   bool // the line continues in the next fragment
}

// A kubelet is a simple model of the kubelet's log endpoint. It serves only the current file.
type kubelet struct{ file []fragment }

// serveLog returns the log since a time in Unix s, as k8s.io/cri-client does: older fragments are
// filtered out individually, and a timestamp precedes each fragment that starts a line.
func (k *kubelet) serveLog(since int64) []byte {
	var out bytes.Buffer
	begins := true
	for _, p := range k.file {
		if p.at >= since*int64(time.Second) {
			if begins {
				out.WriteString(time.Unix(0, p.at).UTC().Format("2006-01-02T15:04:05.000000000Z07:00 "))
			}
			out.WriteString(p.text)
			if !p.more {
				out.WriteByte('\n')
			}
		}
		begins = !p.more
	}
	return out.Bytes()
}

// parseLines returns the lines of a response that have a timestamp.
func parseLines(body []byte) (list []string) {
	var s lineSplitter
	_ = s.splitChunk(body, func(l logLine) error {
		if !l.stray {
			list = append(list, string(l.text))
		}
		return nil
	})
	return list
}
