package exporters

import (
	"go.uber.org/zap/zapcore"

	"github.com/divvy-collector/divvy/base/accounting"
)

// An errorCounter counts the series that the upstream exporter cannot serve, which it only logs.
// They count as errors and not as failed, because they were delivered, and fail at each scrape.
type errorCounter struct{ ledger *accounting.Ledger }

// newCore returns a log core that passes errors to c.
func (c *errorCounter) newCore() zapcore.Core {
	encoder := zapcore.NewConsoleEncoder(zapcore.EncoderConfig{MessageKey: "message", SkipLineEnding: true})
	return zapcore.NewCore(encoder, zapcore.AddSync(c), zapcore.ErrorLevel)
}

// Write counts one message.
func (c *errorCounter) Write(message []byte) (int, error) {
	c.ledger.Add(accounting.Entry{
		Step:    "serve",
		Unit:    accounting.Items,
		Errors:  1,
		Failure: accounting.Failure{Error: "cannot serve a series", Content: string(message)}, // it may quote labels
	})
	return len(message), nil
}
