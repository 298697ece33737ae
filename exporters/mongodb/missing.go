//go:build !mongodb

package mongodb

import (
	"errors"
	"log/slog"
	"net/http"
)

// ErrMissing reports that this build has no exporter for MongoDB.
var ErrMissing = errors.New("this build has no exporter for MongoDB: use the release archive divvy-full, or build divvy with the tag mongodb, as in GOFLAGS=-tags=mongodb make build")

// New returns nil in this build.
func New(Settings, *slog.Logger) http.Handler { return nil }
