package extra

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/base/kafkalogin"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// kafkaAuthentication is the authentication block of loki.source.kafka.
type kafkaAuthentication struct {
	Type string    `alloy:"type,attr,optional"`
	TLS  args.TLS  `alloy:"tls_config,block,optional"`
	SASL kafkaSASL `alloy:"sasl_config,block,optional"`
}

type kafkaSASL struct {
	Mechanism string            `alloy:"mechanism,attr,optional"`
	User      string            `alloy:"user,attr,optional"`
	Password  alloytypes.Secret `alloy:"password,attr,optional"`
	UseTLS    bool              `alloy:"use_tls,attr,optional"`
	TLS       args.TLS          `alloy:"tls_config,block,optional"`
	OAuth     *kafkaOAuth       `alloy:"oauth_config,block,optional"`
}

type kafkaOAuth struct {
	Provider string   `alloy:"token_provider,attr"`
	Scopes   []string `alloy:"scopes,attr"`
}

const oauthBearer = "OAUTHBEARER"

// SetToDefault sets the documented defaults.
func (a *kafkaAuthentication) SetToDefault() {
	*a = kafkaAuthentication{Type: "none"}
	a.SASL.SetToDefault()
}

// Validate reports an unknown type.
func (a *kafkaAuthentication) Validate() error {
	if !slices.Contains([]string{"", "none", "ssl", "sasl"}, a.Type) {
		return fmt.Errorf("type %q is not known; use none, ssl or sasl", a.Type)
	}
	return nil
}

// FindDefects implements component.DefectFinder.
func (a kafkaAuthentication) FindDefects() []component.Defect {
	if a.Type == "sasl" && a.SASL.Mechanism != oauthBearer && a.SASL.User == "" {
		return component.ListDefect(errors.New("sasl needs a block sasl_config with a user"), "type")
	}
	return nil
}

// SetToDefault sets the documented defaults.
func (s *kafkaSASL) SetToDefault() { *s = kafkaSASL{Mechanism: "PLAIN"} }

// Validate reports an unknown mechanism or token provider.
func (s *kafkaSASL) Validate() error {
	if s.Mechanism != oauthBearer {
		_, err := s.newLogin()
		return err
	}
	if s.OAuth == nil || s.OAuth.Provider != "azure" {
		return errors.New(`mechanism OAUTHBEARER needs a block oauth_config with token_provider = "azure"`)
	}
	return nil
}

func (s *kafkaSASL) newLogin() (sasl.Mechanism, error) {
	if s.Mechanism == oauthBearer {
		return kafkalogin.NewAzure(s.OAuth.Scopes)
	}
	return kafkalogin.NewPassword(cmp.Or(s.Mechanism, "PLAIN"), s.User, string(s.Password))
}

// loadOptions returns the options of a client for TLS and SASL.
func (a *kafkaAuthentication) loadOptions() (options []kgo.Opt, err error) {
	secure := a.TLS
	usesTLS := a.Type == "ssl"
	if a.Type == "sasl" {
		login, err := a.SASL.newLogin()
		if err != nil {
			return nil, err
		}
		options = []kgo.Opt{kgo.SASL(login)}
		secure = a.SASL.TLS
		usesTLS = a.SASL.UseTLS
	}
	if !usesTLS {
		return options, nil
	}

	// Each connection reads the files again, so that certificates can be rotated.
	return append(options, kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		cfg, err := httpauth.NewTLSConfig(secure.Prometheus())
		if err != nil {
			return nil, err
		}
		return (&tls.Dialer{NetDialer: &net.Dialer{Timeout: 10 * time.Second}, Config: cfg}).DialContext(ctx, network, address)
	})), nil
}
