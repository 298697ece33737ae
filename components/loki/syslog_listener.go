package loki

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"reflect"
	"time"

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/logs/syslog"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// syslogListener is the listener block.
type syslogListener struct {
	Address  string            `alloy:"address,attr" check:"host and port"` // host:port
	Protocol string            `alloy:"protocol,attr,optional"`             // tcp or udp
	Idle     time.Duration     `alloy:"idle_timeout,attr,optional"`         // TCP only; 0: no timeout
	TLS      *args.TLS         `alloy:"tls_config,block,optional"`          // see loadServerTLS
	Labels   map[string]string `alloy:"labels,attr,optional"`               // added to every line

	Format     string       `alloy:"syslog_format,attr,optional"`
	Raw        *syslogRaw   `alloy:"raw_format_options,block,optional"`
	Cisco      *syslogCisco `alloy:"rfc3164_cisco_components,block,optional"`
	MaxMessage int          `alloy:"max_message_length,attr,optional"` // bytes; longer messages are truncated. 0: the default

	LabelData    bool `alloy:"label_structured_data,attr,optional"`
	IncomingTime bool `alloy:"use_incoming_timestamp,attr,optional"`
	Whole        bool `alloy:"use_rfc5424_message,attr,optional"` // the line is the whole message as received
	AllowEmpty   bool `alloy:"rfc5424_allow_empty_msg,attr,optional"`

	// CurrentYear has no effect: a time without a year is always placed in the past twelve
	// months.
	CurrentYear bool `alloy:"rfc3164_default_to_current_year,attr,optional"`

	// UDPQueue has no effect: the buffer is bounded in bytes, not in datagrams.
	UDPQueue     int `alloy:"udp_queue_size,attr,optional"`
	UDPHostCache int `alloy:"udp_host_cache_size,attr,optional"` // host names of senders; also used for TCP
}

// syslogRaw is the raw_format_options block.
type syslogRaw struct {
	Null bool `alloy:"use_null_terminator_delimiter,attr,optional"`
}

// syslogCisco is the rfc3164_cisco_components block.
type syslogCisco struct {
	All      bool `alloy:"enable_all,attr,optional"`
	Counter  bool `alloy:"message_counter,attr,optional"`
	Sequence bool `alloy:"sequence_number,attr,optional"`
	Host     bool `alloy:"hostname,attr,optional"`
	Fraction bool `alloy:"second_fractions,attr,optional"` // fractions are always read
}

// SetToDefault sets the documented defaults.
func (l *syslogListener) SetToDefault() {
	*l = syslogListener{
		Protocol:     "tcp",
		Idle:         2 * time.Minute,
		Format:       string(syslog.RFC5424),
		MaxMessage:   defaultMessageLength,
		UDPQueue:     10,
		UDPHostCache: 128,
	}
}

// The default and the upper limit of max_message_length, in bytes.
const (
	defaultMessageLength = 8192
	maxMessageLength     = 64 << 20
)

// Validate reports all invalid arguments.
func (l *syslogListener) Validate() error {
	if l.MaxMessage == 0 { // "alloy convert" writes 0 for Promtail configurations
		l.MaxMessage = defaultMessageLength
	}

	errs := []error{CheckLabels(l.Labels)}
	failIf := func(failed bool, format string, a ...any) {
		if failed {
			errs = append(errs, fmt.Errorf(format, a...))
		}
	}

	_, _, err := net.SplitHostPort(l.Address)
	failIf(err != nil, `address %q must be host:port, as in "0.0.0.0:514"`, l.Address)
	failIf(l.Protocol != "tcp" && l.Protocol != "udp", "unknown protocol %q: use tcp or udp", l.Protocol)
	failIf(l.Idle < 0, `idle_timeout must not be negative; "0s" is no timeout`)
	failIf(l.MaxMessage < 1 || l.MaxMessage > maxMessageLength,
		"max_message_length must be from 1 to %d", maxMessageLength)
	failIf(l.UDPQueue < 0 || l.UDPHostCache < 0, "udp_queue_size and udp_host_cache_size must not be negative")

	switch syslog.Kind(l.Format) {
	case syslog.Raw:
		failIf(l.Whole || l.CurrentYear || l.IncomingTime,
			"use_rfc5424_message, rfc3164_default_to_current_year and use_incoming_timestamp "+
				"have no effect with syslog_format raw: remove them")
	case syslog.RFC3164, syslog.RFC5424:
		failIf(l.Raw != nil, "raw_format_options has no effect with syslog_format %s: remove it", l.Format)
	default:
		failIf(true, "unknown syslog_format %q: use rfc5424, rfc3164 or raw", l.Format)
	}

	if c := l.Cisco; c != nil {
		failIf(syslog.Kind(l.Format) != syslog.RFC3164,
			"rfc3164_cisco_components has no effect with syslog_format %s: remove it", l.Format)
		failIf(*c == syslogCisco{}, "at least one option in rfc3164_cisco_components must be true")
	}

	if l.usesTLS() {
		failIf(l.Protocol == "udp", "tls_config has no effect with protocol udp: remove it")
		failIf(l.TLS.Cert == "" && l.TLS.CertFile == "",
			"tls_config needs a certificate and its key: set cert_pem or cert_file, and key_pem or key_file")
	}
	return errors.Join(errs...)
}

// usesTLS reports whether the listener has a non-empty tls_config block.
func (l *syslogListener) usesTLS() bool { return l.TLS != nil && !reflect.ValueOf(*l.TLS).IsZero() }

// checkFiles reports a certificate or a key that cannot be used.
func (l *syslogListener) checkFiles() error {
	if !l.usesTLS() {
		return nil
	}

	_, err := loadServerTLS(l.TLS)
	return err
}

func (l *syslogListener) buildConfig(env component.Env, m *syslog.Metrics) syslog.Config {
	cfg := syslog.Config{
		Address:      l.Address,
		UDP:          l.Protocol == "udp",
		Idle:         l.Idle,
		TLSSettings:  l.TLS,
		Format:       syslog.Format{Kind: syslog.Kind(l.Format), Null: l.Raw != nil && l.Raw.Null},
		MaxMessage:   l.MaxMessage,
		Labels:       l.Labels,
		LabelData:    l.LabelData,
		IncomingTime: l.IncomingTime,
		Whole:        l.Whole,
		AllowEmpty:   l.AllowEmpty,
		Names:        syslog.NewNames(l.UDPHostCache, nil),
		Grace:        env.Drain,
		Metrics:      m,
		Log:          env.Log,
		Live:         env.Live,
		Flow:         env.Flow,
	}

	if c := l.Cisco; c != nil {
		cfg.Format.Cisco = syslog.Cisco{
			Counter:  c.All || c.Counter,
			Host:     c.All || c.Host,
			Sequence: c.All || c.Sequence,
			Fraction: c.All || c.Fraction,
		}
	}
	if l.usesTLS() {
		cfg.TLS = func() (*tls.Config, error) { return loadServerTLS(l.TLS) }
	}
	return cfg
}

// loadServerTLS reads the files of a tls_config block and returns a server configuration. If a CA
// is set, clients must present a certificate that it signed. server_name and insecure_skip_verify
// are client settings and have no effect.
func loadServerTLS(t *args.TLS) (*tls.Config, error) {
	cert, err := charset.ReadPEM(t.Cert, t.CertFile)
	if err != nil {
		return nil, fmt.Errorf("read certificate: %w", err)
	}
	key, err := charset.ReadPEM(string(t.Key), t.KeyFile)
	if err != nil {
		return nil, fmt.Errorf("read key: %w", err)
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("use certificate and key: %w", err)
	}

	suites, err := httpauth.ParseCipherSuites(t.CipherSuites)
	if err != nil {
		return nil, err
	}

	out := &tls.Config{
		Certificates: []tls.Certificate{pair},
		CipherSuites: suites,
		MinVersion:   uint16(config.TLSVersions[string(t.MinVersion)]),
	}
	if t.CA == "" && t.CAFile == "" {
		return out, nil
	}

	ca, err := charset.ReadPEM(t.CA, t.CAFile)
	if err != nil {
		return nil, fmt.Errorf("read CA: %w", err)
	}

	out.ClientAuth = tls.RequireAndVerifyClientCert
	out.ClientCAs = x509.NewCertPool()
	if !out.ClientCAs.AppendCertsFromPEM(ca) {
		return nil, errors.New("use CA: no certificate in it")
	}
	return out, nil
}
