package servers

import (
	"crypto/tls"

	"go.opentelemetry.io/collector/config/configtls"

	"github.com/divvy-collector/divvy/base/listener"
)

// followTLS returns a value for listener.Config.TLS that reads the files in each handshake. It
// returns an error if they are unusable now.
func (s *Servers) followTLS(settings configtls.ServerConfig, protocols ...string) (func() *tls.Config, error) {
	load := func() (*tls.Config, error) {
		cfg, err := settings.LoadTLSConfig(s.ctx)
		if err != nil {
			return nil, err
		}
		cfg.NextProtos = protocols
		return cfg, nil
	}

	if settings.TPMConfig.Enabled { // each load opens the device, and never closes it
		cfg, err := load()
		return func() *tls.Config { return cfg }, err
	}

	// The library's own reloading fails while a file is incomplete, and its watchers never stop.
	settings.ReloadInterval = 0
	settings.ReloadClientCAFile = false

	if _, err := load(); err != nil {
		return nil, err
	}
	return listener.ReloadTLS(load, s.Telemetry.Logger.Sugar().Warnw), nil
}
