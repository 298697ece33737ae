package otel

import (
	"fmt"
	"strings"

	"github.com/divvy-collector/divvy/otel/wire"
)

// Folders of backlogs that are not named by their signal.
const (
	firstFolder = "otlp"
	asideFolder = "failing"
)

// folderOf returns where data wait.
func folderOf(signal wire.Signal, o origin) string {
	switch {
	case o != "":
		return fmt.Sprintf("%s-%d", signal, o.bucket())
	case signal == wire.Metrics:
		return firstFolder
	}
	return signal.String()
}

// signalOf is the inverse of folderOf; 0: the folder is another one.
func signalOf(folder string) wire.Signal {
	for _, signal := range wire.Signals {
		if folder == folderOf(signal, "") || strings.HasPrefix(folder, signal.String()+"-") {
			return signal
		}
	}
	return 0
}

// folders returns all that a Store may have.
func folders() []string {
	list := []string{asideFolder}
	for _, signal := range wire.Signals {
		list = append(list, folderOf(signal, ""))
		for bucket := range buckets {
			list = append(list, fmt.Sprintf("%s-%d", signal, bucket))
		}
	}
	return list
}
