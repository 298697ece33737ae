package kafkalogin

import (
	"context"
	"fmt"

	"github.com/jcmturner/gokrb5/v8/client"
	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/kerberos"

	"github.com/divvy-collector/divvy/base/supervise"
)

// Kerberos is the mechanism GSSAPI. Each login reads the files again, so that a renewed keytab takes
// effect.
type Kerberos struct {
	User       string // the principal, without its realm
	Realm      string // of User
	Password   string // unused with UseKeytab
	UseKeytab  bool   // KeytabPath replaces Password
	KeytabPath string // a file with the keys of User
	ConfigPath string // krb5.conf
	Service    string // the name of Kafka's service
	NoFAST     bool   // disables PA-FX-FAST
}

// Name implements sasl.Mechanism.
func (Kerberos) Name() string { return "GSSAPI" }

// Authenticate implements sasl.Mechanism. gokrb5 accepts no context, and waits for several seconds
// for each silent KDC. Its requests may therefore continue after Authenticate has returned.
func (k Kerberos) Authenticate(ctx context.Context, address string) (sasl.Session, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()

	var session sasl.Session
	var token []byte
	done := make(chan error, 1)
	supervise.NewGroup(ctx).Go(func() {
		done <- supervise.Catch(func() (err error) {
			session, token, err = k.startSession(ctx, address)
			return err
		})
	})

	var err error
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		return nil, nil, fmt.Errorf("log in to %s with GSSAPI: %w", address, err)
	}
	return session, token, nil
}

// startSession fetches a ticket for a broker, and returns the first token.
func (k Kerberos) startSession(ctx context.Context, address string) (sasl.Session, []byte, error) {
	c, err := k.loadClient()
	if err != nil {
		return nil, nil, err
	}
	defer c.Destroy() // stops the renewal of tickets; the session needs only its key

	return kerberos.Auth{Client: c, Service: k.Service}.AsMechanism().Authenticate(ctx, address)
}

func (k Kerberos) loadClient() (*client.Client, error) {
	settings, err := config.Load(k.ConfigPath)
	if err != nil {
		return nil, err
	}

	fast := client.DisablePAFXFAST(k.NoFAST)
	if !k.UseKeytab {
		return client.NewWithPassword(k.User, k.Realm, k.Password, settings, fast), nil
	}

	keys, err := keytab.Load(k.KeytabPath)
	if err != nil {
		return nil, fmt.Errorf("load the keytab: %w", err)
	}
	return client.NewWithKeytab(k.User, k.Realm, keys, settings, fast), nil
}
