package exporter

import (
	"io"
	"sync"

	"github.com/sirupsen/logrus"
)

// logrusOnce disables the process-wide logger of logrus, which only libraries use.
var logrusOnce = sync.OnceFunc(func() {
	logrus.SetOutput(io.Discard)
	logrus.SetLevel(logrus.ErrorLevel)
})
