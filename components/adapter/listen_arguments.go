package adapter

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"

	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// ServerHTTP is the block http of components that have a server of their own.
type ServerHTTP struct {
	ListenAddress string        `alloy:"listen_address,attr,optional" check:"host"` // empty: all addresses
	ListenPort    int           `alloy:"listen_port,attr,optional"`                 // 0: any free port
	ConnLimit     int           `alloy:"conn_limit,attr,optional"`                  // connections at a time; 0: the default of all listeners
	ReadTimeout   time.Duration `alloy:"server_read_timeout,attr,optional"`
	WriteTimeout  time.Duration `alloy:"server_write_timeout,attr,optional"`
	IdleTimeout   time.Duration `alloy:"server_idle_timeout,attr,optional"` // HTTP/2 too
	TLS           *ServerTLS    `alloy:"tls,block,optional"`
	HTTP2         ServerHTTP2   `alloy:"http2,block,optional"`
}

// SetToDefault sets the documented defaults.
func (h *ServerHTTP) SetToDefault() {
	*h = ServerHTTP{
		ListenPort:   8080,
		ReadTimeout:  30 * time.Second,
		WriteTimeout: 30 * time.Second,
		IdleTimeout:  2 * time.Minute,
	}
	h.HTTP2.SetToDefault()
}

// Validate returns all argument errors, joined.
func (h *ServerHTTP) Validate() error {
	var errs []error
	if h.ListenPort < 0 || h.ListenPort > 65535 {
		errs = append(errs, fmt.Errorf("listen_port %d must be from 0 to 65535", h.ListenPort))
	}
	if h.ConnLimit < 0 {
		errs = append(errs, errors.New("conn_limit must not be negative; 0 selects the default of 10,000"))
	}

	for name, d := range map[string]time.Duration{
		"server_read_timeout":  h.ReadTimeout,
		"server_write_timeout": h.WriteTimeout,
		"server_idle_timeout":  h.IdleTimeout,
	} {
		if d < 0 {
			errs = append(errs, fmt.Errorf("%s must not be negative; \"0s\" is no timeout", name))
		}
	}
	return errors.Join(errs...)
}

// ServerHTTP2 is the http2 block. It enables unencrypted HTTP/2 alongside HTTP/1, for clients with prior
// knowledge. HTTP/2 over TLS is always enabled.
type ServerHTTP2 struct {
	Enabled     bool `alloy:"enabled,attr,optional"`
	MaxHandlers int  `alloy:"max_handlers,attr,optional"` // no effect: the server has no such limit

	// Limits; 0 selects the library's default. Sizes are in bytes.
	MaxStreams             uint32 `alloy:"max_concurrent_streams,attr,optional"`
	MaxDecoderTable        uint32 `alloy:"max_decoder_header_table_size,attr,optional"`
	MaxEncoderTable        uint32 `alloy:"max_encoder_header_table_size,attr,optional"`
	MaxReadFrame           uint32 `alloy:"max_read_frame_size,attr,optional"`
	MaxUploadPerConnection int32  `alloy:"max_upload_buffer_per_connection,attr,optional"`
	MaxUploadPerStream     int32  `alloy:"max_upload_buffer_per_stream,attr,optional"`

	PermitProhibited bool `alloy:"permit_prohibited_ciphers,attr,optional"` // only with TLS

	// Timeouts; 0 is none, for PingTimeout 15 s.
	IdleTimeout      time.Duration `alloy:"idle_timeout,attr,optional"`       // without TLS only; 0: server_idle_timeout
	ReadIdleTimeout  time.Duration `alloy:"read_idle_timeout,attr,optional"`  // idle time before the client is pinged
	PingTimeout      time.Duration `alloy:"ping_timeout,attr,optional"`       // for the response to that ping
	WriteByteTimeout time.Duration `alloy:"write_byte_timeout,attr,optional"` // without a byte written
}

// SetToDefault sets the documented defaults.
func (h *ServerHTTP2) SetToDefault() {
	*h = ServerHTTP2{MaxStreams: 100, MaxDecoderTable: 4096, MaxEncoderTable: 4096, PingTimeout: 15 * time.Second}
}

// Validate rejects values that the library would silently replace with its defaults.
func (h *ServerHTTP2) Validate() error {
	const mb = 1 << 20
	var errs []error
	checkRange := func(name string, n, least, most int64) {
		if n != 0 && (n < least || n > most) {
			errs = append(errs, fmt.Errorf("%s must be 0 or from %d to %d", name, least, most))
		}
	}

	checkRange("max_decoder_header_table_size", int64(h.MaxDecoderTable), 1, 4*mb-1)
	checkRange("max_encoder_header_table_size", int64(h.MaxEncoderTable), 1, 4*mb-1)
	checkRange("max_read_frame_size", int64(h.MaxReadFrame), 16<<10, 16*mb-1)
	checkRange("max_upload_buffer_per_connection", int64(h.MaxUploadPerConnection), 64<<10, 4*mb-1)
	checkRange("max_upload_buffer_per_stream", int64(h.MaxUploadPerStream), 1, 4*mb-1)
	return errors.Join(errs...)
}

// ServerTLS is the block tls of a server. Files are read again for each new
// connection, so that certificates may be replaced.
type ServerTLS struct {
	// The server's certificate and its key, each as text or as a file.
	Cert     string            `alloy:"cert_pem,attr,optional"`
	Key      alloytypes.Secret `alloy:"key_pem,attr,optional"`
	CertFile string            `alloy:"cert_file,attr,optional"`
	KeyFile  string            `alloy:"key_file,attr,optional"`

	// The policy for client certificates, and the CAs that verify them.
	ClientAuthType string `alloy:"client_auth_type,attr,optional"` // default NoClientCert
	ClientCAFile   string `alloy:"client_ca_file,attr,optional"`
	ClientCAPEM    string `alloy:"client_ca_pem,attr,optional"`
	ClientCA       string `alloy:"client_ca,attr,optional"` // an older name of client_ca_pem

	CipherSuites string `alloy:"cipher_suites,attr,optional"` // Go's names, comma-separated; up to TLS 1.2
	MinVersion   string `alloy:"min_version,attr,optional"`   // default: the library's
}

// clientAuthTypes are the names of client_auth_type.
var clientAuthTypes = map[string]tls.ClientAuthType{
	"":                           tls.NoClientCert,
	"NoClientCert":               tls.NoClientCert,
	"RequestClientCert":          tls.RequestClientCert,
	"RequireAnyClientCert":       tls.RequireAnyClientCert,
	"VerifyClientCertIfGiven":    tls.VerifyClientCertIfGiven,
	"RequireAndVerifyClientCert": tls.RequireAndVerifyClientCert,
}

// tlsVersions are the names of min_version; empty leaves it to the library.
var tlsVersions = map[string]uint16{
	"":             0,
	"VersionTLS10": tls.VersionTLS10,
	"VersionTLS11": tls.VersionTLS11,
	"VersionTLS12": tls.VersionTLS12,
	"VersionTLS13": tls.VersionTLS13,
	"TLS10":        tls.VersionTLS10,
	"TLS11":        tls.VersionTLS11,
	"TLS12":        tls.VersionTLS12,
	"TLS13":        tls.VersionTLS13,
}

// Validate returns all argument errors, joined.
func (t *ServerTLS) Validate() error {
	var errs []error
	if (t.Cert == "") == (t.CertFile == "") {
		errs = append(errs, errors.New("exactly one of cert_pem and cert_file must be set"))
	}
	if (t.Key == "") == (t.KeyFile == "") {
		errs = append(errs, errors.New("exactly one of key_pem and key_file must be set"))
	}

	hasFileAndText := t.ClientCAFile != "" && t.clientCA() != ""
	hasTwoTexts := t.ClientCA != "" && t.ClientCAPEM != ""
	if hasFileAndText || hasTwoTexts {
		errs = append(errs, errors.New("at most one of client_ca_pem, client_ca and client_ca_file may be set"))
	}

	if _, known := clientAuthTypes[t.ClientAuthType]; !known {
		errs = append(errs, fmt.Errorf("unknown client_auth_type %q: use RequireAndVerifyClientCert, "+
			"VerifyClientCertIfGiven, RequireAnyClientCert, RequestClientCert or NoClientCert", t.ClientAuthType))
	}
	if _, known := tlsVersions[t.MinVersion]; !known {
		errs = append(errs, fmt.Errorf("unknown min_version %q: use VersionTLS12 or VersionTLS13", t.MinVersion))
	}

	_, err := t.parseCipherSuites()
	return errors.Join(append(errs, err)...)
}

// FindDefects implements component.DefectFinder for the certificates that are given as text.
func (t ServerTLS) FindDefects() []component.Defect {
	if t.Cert == "" && t.Key == "" && t.clientCA() == "" {
		return nil
	}

	_, err := t.loadConfig()
	if errors.Is(err, fs.ErrNotExist) { // a missing file is a defect of its own
		return nil
	}
	return component.ListDefect(err, "cert_pem")
}

// clientCA returns the authorities that are given as text.
func (t *ServerTLS) clientCA() string { return cmp.Or(t.ClientCAPEM, t.ClientCA) }

// parseCipherSuites returns the IDs of the configured cipher suites.
func (t *ServerTLS) parseCipherSuites() ([]uint16, error) {
	if t.CipherSuites == "" {
		return nil, nil
	}

	names := strings.Split(t.CipherSuites, ",")
	for i, name := range names {
		names[i] = strings.TrimSpace(name)
	}
	return httpauth.ParseCipherSuites(names)
}

// loadConfig reads the files and returns the configuration of a server.
func (t *ServerTLS) loadConfig() (*tls.Config, error) {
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

	suites, err := t.parseCipherSuites()
	if err != nil {
		return nil, err
	}

	out := &tls.Config{
		Certificates: []tls.Certificate{pair},
		ClientAuth:   clientAuthTypes[t.ClientAuthType],
		MinVersion:   tlsVersions[t.MinVersion],
		CipherSuites: suites,
		NextProtos:   []string{"h2", "http/1.1"},
	}

	if t.clientCA() == "" && t.ClientCAFile == "" {
		return out, nil
	}
	ca, err := charset.ReadPEM(t.clientCA(), t.ClientCAFile)
	if err != nil {
		return nil, fmt.Errorf("read client CA: %w", err)
	}

	out.ClientCAs = x509.NewCertPool()
	if !out.ClientCAs.AppendCertsFromPEM(ca) {
		return nil, errors.New("use client CA: no certificate in it")
	}
	return out, nil
}

// ServerGRPC is the grpc block. It has no effect: the components that accept it have no gRPC service, so
// they open no port and log a warning.
type ServerGRPC struct {
	ListenAddress        string        `alloy:"listen_address,attr,optional"`
	ListenPort           int           `alloy:"listen_port,attr,optional"`
	ConnLimit            int           `alloy:"conn_limit,attr,optional"`
	MaxConnectionAge     time.Duration `alloy:"max_connection_age,attr,optional"`
	MaxConnectionGrace   time.Duration `alloy:"max_connection_age_grace,attr,optional"`
	MaxConnectionIdle    time.Duration `alloy:"max_connection_idle,attr,optional"`
	MaxRecvMsgSize       int           `alloy:"server_max_recv_msg_size,attr,optional"`
	MaxSendMsgSize       int           `alloy:"server_max_send_msg_size,attr,optional"`
	MaxConcurrentStreams uint          `alloy:"server_max_concurrent_streams,attr,optional"`
	TLS                  *ServerTLS    `alloy:"tls,block,optional"`
}
