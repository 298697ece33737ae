package exporter

import (
	"io"
	"sync"

	"github.com/sirupsen/logrus"
)

// disableLogrus disables the process-wide logger of logrus, which only libraries use.
var disableLogrus = sync.OnceFunc(func() {
	logrus.SetOutput(io.Discard)
	logrus.SetLevel(logrus.ErrorLevel)
})
