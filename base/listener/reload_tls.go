package listener

import (
	"crypto/tls"
	"sync"
)

// ReloadTLS returns a value for Config.TLS that calls load in each handshake, so that certificates
// can be replaced. While load fails, as between the writes of a certificate and its key, handshakes
// use its previous result. warn logs each new error, like slog.Warn.
func ReloadTLS(load func() (*tls.Config, error), warn func(message string, args ...any)) func() *tls.Config {
	r := &tlsReloader{load: load, warn: warn}
	if first, err := load(); err == nil {
		r.latest = first
	}

	cfg := &tls.Config{GetConfigForClient: r.loadConfig}
	return func() *tls.Config { return cfg }
}

type tlsReloader struct {
	load func() (*tls.Config, error)
	warn func(message string, args ...any)

	mu         sync.Mutex
	latest     *tls.Config // nil: load has never succeeded
	lastLogged string
}

func (r *tlsReloader) loadConfig(*tls.ClientHelloInfo) (*tls.Config, error) {
	cfg, err := r.load()

	r.mu.Lock()
	defer r.mu.Unlock()

	switch {
	case err == nil:
		r.latest = cfg
		r.lastLogged = ""
	case r.latest == nil:
		return nil, err
	case err.Error() != r.lastLogged:
		r.lastLogged = err.Error()
		r.warn("cannot use the changed TLS files; keeping the previous ones", "err", err)
	}
	return r.latest, nil
}
