package remote

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Vault returns the component type remote.vault.
func Vault() component.Kind {
	return component.Of[vaultArguments, vaultExport]("remote.vault", newRemoteVault).
		As(accounting.RoleAuxiliary).Fetches()
}

// vaultExport is the entries of a secret, by name.
type vaultExport struct {
	Data map[string]alloytypes.Secret `alloy:"data,attr"`
}

// A remoteVault exports a Vault secret whenever it changes. Dependent components wait for the first
// successful read. While Vault is unavailable the last version remains exported.
type remoteVault struct {
	log  *slog.Logger
	poll *cell.Cell[vaultPoll]
	out  adapter.Outlet[vaultExport]

	logins, reads, renewals prometheus.Counter
}

// A vaultPoll holds the arguments and the client built from them.
type vaultPoll struct {
	args   vaultArguments
	client *vaultClient
}

// newRemoteVault builds the component. Requests start with Run.
func newRemoteVault(env component.Env, a vaultArguments) (component.Instance[vaultArguments], error) {
	c, err := newVaultClient(a)
	if err != nil {
		return nil, err
	}

	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
		env.Registry.MustRegister(c)
		return c
	}
	v := &remoteVault{
		log:    env.Log,
		poll:   cell.New(vaultPoll{a, c}),
		out:    adapter.Outlet[vaultExport]{Export: env.Export},
		logins: counter("remote_vault_auth_total", "Total number of times the component authenticated to Vault."),
		reads:  counter("remote_vault_secret_reads_total", "Total number of times the secret was read from Vault."),
		renewals: counter("remote_vault_auth_lease_renewal_total",
			"Total number of times the component renewed its authentication token lease."),
	}
	// KV secrets have no lease.
	counter("remote_vault_secret_lease_renewal_total",
		"Total number of times the component renewed its secret token lease.")

	v.out.Fail(errors.New("no response yet"))
	return v, nil
}

// Update triggers an immediate read with the new arguments.
func (v *remoteVault) Update(a vaultArguments) error {
	c, err := newVaultClient(a)
	if err != nil {
		return err
	}
	v.poll.Set(vaultPoll{a, c})
	return nil
}

// Run reads until ctx is done.
func (v *remoteVault) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		p, changed := v.poll.Get()
		v.pollUntilChanged(ctx, p, changed)
	}
	return nil
}

// Limits of the backoff between failed attempts.
const (
	minVaultBackoff = time.Second
	maxVaultBackoff = time.Minute
)

// pollUntilChanged reads until ctx is done or the arguments have changed.
func (v *remoteVault) pollUntilChanged(ctx context.Context, p vaultPoll, changed <-chan struct{}) {
	defer p.client.http.CloseIdleConnections()

	s := vaultSession{vaultPoll: p}
	retry := backoff.Backoff{Min: minVaultBackoff, Max: maxVaultBackoff}
	for {
		var due <-chan time.Time
		if err := v.refreshSession(ctx, &s); err != nil {
			if ctx.Err() == nil && v.out.Fail(err) {
				v.log.Error(v.out.DescribeFailure("cannot read the secret"), "err", err)
			}
			delay := retry.Next()
			if untilRenewal := time.Until(s.renewAt); untilRenewal > 0 {
				delay = min(delay, untilRenewal)
			}
			due = time.After(delay)
		} else {
			retry.Reset()
			if next := s.nextDeadline(); !next.IsZero() {
				due = time.After(time.Until(next))
			}
		}

		select {
		case <-ctx.Done():
			return
		case <-changed:
			return
		case <-due:
		}
	}
}

// A vaultSession holds a token and the schedule of renewals and reads. A zero time means never.
type vaultSession struct {
	vaultPoll
	token    vaultToken
	renewAt  time.Time // when the token is to be renewed or replaced
	rereadAt time.Time // when the secret is to be read
	read     bool      // the secret has been read with this token

	expiry  time.Time       // when the token's lease ends
	renewal backoff.Backoff // between failed renewals
}

// nextDeadline returns the time of the next renewal or read.
func (s *vaultSession) nextDeadline() time.Time {
	rereadsFirst := !s.rereadAt.IsZero() && s.rereadAt.Before(s.renewAt)
	if s.renewAt.IsZero() || rereadsFirst {
		return s.rereadAt
	}
	return s.renewAt
}

// isDue reports whether at is set and has been reached.
func isDue(at time.Time) bool { return !at.IsZero() && !time.Now().Before(at) }

// setToken stores t and schedules its renewal after two thirds of its TTL.
func (s *vaultSession) setToken(t vaultToken) {
	s.token = t
	s.renewAt = time.Time{}
	s.expiry = time.Now().Add(t.TTL)
	s.renewal = backoff.Backoff{Min: minVaultBackoff, Max: maxVaultBackoff}

	canExtend := t.Renewable || !s.args.hasStaticToken()
	if t.TTL > 0 && canExtend {
		s.renewAt = time.Now().Add(max(t.TTL*2/3, time.Second))
	}
}

// refreshSession renews the token, logs in and reads the secret, each only if needed.
func (v *remoteVault) refreshSession(ctx context.Context, s *vaultSession) error {
	if s.token.Text != "" && isDue(s.renewAt) {
		v.renewToken(ctx, s)
	}
	for {
		fresh := s.token.Text == ""
		if fresh {
			if err := v.logIn(ctx, s); err != nil {
				return err
			}
		}

		if s.read && !isDue(s.rereadAt) {
			return nil
		}

		err := v.readSecret(ctx, s)
		var rejection *vaultError
		isForbidden := errors.As(err, &rejection) && rejection.status == http.StatusForbidden
		if isForbidden && !fresh {
			s.token = vaultToken{} // the token may have been revoked
			continue
		}
		return err
	}
}

// logIn replaces the token of s. After an error the token is unchanged.
func (v *remoteVault) logIn(ctx context.Context, s *vaultSession) error {
	t, err := s.client.login(ctx, s.args)
	if err != nil {
		return fmt.Errorf("log in: %w", err)
	}

	v.logins.Inc()
	s.setToken(t)
	s.read = false
	return nil
}

// renewToken renews the token, or replaces it if Vault will not renew it. After a failure the
// token stays in use until its lease ends, because the credentials may allow only one login.
func (v *remoteVault) renewToken(ctx context.Context, s *vaultSession) {
	renewed, err := s.client.renewToken(ctx, s.token)
	if err == nil {
		v.renewals.Inc()
		s.setToken(renewed)
		return
	}

	if isDue(s.expiry) {
		s.token = vaultToken{}
		return
	}

	if !s.token.Renewable || isVaultRejection(err) {
		err = v.logIn(ctx, s)
		if err == nil {
			return
		}
	}

	if ctx.Err() == nil {
		v.log.Warn("cannot renew the token; it stays in use until its lease ends", "expiry", s.expiry, "err", err)
	}
	s.renewAt = time.Now().Add(max(min(s.renewal.Next(), time.Until(s.expiry)/2), minVaultBackoff))
}

// isVaultRejection reports whether Vault rejected a request, so that a retry would fail too.
func isVaultRejection(err error) bool {
	e, ok := errors.AsType[*vaultError](err)
	return ok && e.isFinal()
}

// readSecret reads and exports the secret.
func (v *remoteVault) readSecret(ctx context.Context, s *vaultSession) error {
	data, err := s.client.readSecret(ctx, s.token, s.args)
	if err != nil {
		s.read = false
		return fmt.Errorf("read secret: %w", err)
	}
	v.reads.Inc()

	out := vaultExport{Data: map[string]alloytypes.Secret{}}
	var skipped []string
	for _, name := range slices.Sorted(maps.Keys(data)) {
		switch value := data[name].(type) {
		case string:
			out.Data[name] = alloytypes.Secret(value)
		case map[string]any, []any, nil:
			skipped = append(skipped, name)
		default: // a number or a boolean
			out.Data[name] = alloytypes.Secret(fmt.Sprint(value))
		}
	}
	if len(skipped) > 0 {
		v.log.Warn("skipped entries of the secret that are not strings, numbers or booleans", "entries", skipped)
	}

	s.read = true
	s.rereadAt = time.Time{}
	if s.args.Reread > 0 {
		s.rereadAt = time.Now().Add(s.args.Reread)
	}

	v.out.Publish(out, fmt.Sprintf("read %d entries", len(out.Data)))
	return nil
}

// Health reports the outcome of the last attempt.
func (v *remoteVault) Health() component.Health { return v.out.Health() }
