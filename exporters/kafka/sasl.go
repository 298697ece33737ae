package kafka

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/divvy-collector/divvy/base/kafkalogin"
)

// SASL describes a login.
type SASL struct {
	Mechanism   string // plain, scram-sha256, scram-sha512 or gssapi, in any case; empty: plain
	NoHandshake bool   // plain omits Kafka's handshake

	// Credentials has the user and the password of every mechanism. Only gssapi uses the rest.
	Credentials kafkalogin.Kerberos
}

func (s *SASL) normaliseMechanism() string { return strings.ToLower(cmp.Or(s.Mechanism, "plain")) }

func (s *SASL) omitsHandshake() bool {
	return s != nil && s.NoHandshake && s.normaliseMechanism() == "plain"
}

func (s *SASL) newMechanism() (sasl.Mechanism, error) {
	c := s.Credentials
	switch s.normaliseMechanism() {
	case "plain":
		return kafkalogin.NewPassword("PLAIN", c.User, c.Password)
	case "scram-sha256":
		return kafkalogin.NewPassword("SCRAM-SHA-256", c.User, c.Password)
	case "scram-sha512":
		return kafkalogin.NewPassword("SCRAM-SHA-512", c.User, c.Password)
	case "gssapi":
		return c, nil
	}
	return nil, fmt.Errorf("unknown SASL mechanism %q: use plain, scram-sha256, scram-sha512 or gssapi", s.Mechanism)
}
