//go:build !cloudwatch

package cloudwatch

import (
	"context"
	"errors"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"
)

// ErrMissing reports that this build has no exporter for CloudWatch.
var ErrMissing = errors.New("this build has no exporter for CloudWatch: use the release archive divvy-full, or build divvy with the tag cloudwatch, as in GOFLAGS=-tags=cloudwatch make build")

// Namespace returns name.
func Namespace(name string) string { return name }

// Check returns ErrMissing.
func Check([]byte) error { return ErrMissing }

// A Client is a stub in this build.
type Client struct{}

// Open returns ErrMissing.
func Open(Settings, *slog.Logger) (*Client, error) { return nil, ErrMissing }

// Ask returns ErrMissing.
func (*Client) Ask(context.Context) (prometheus.Gatherer, error) { return nil, ErrMissing }
