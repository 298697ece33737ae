package tdsguard

import (
	"cmp"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"net"

	"github.com/microsoft/go-mssqldb/msdsn"
)

// The values of the option ENCRYPTION of PRELOGIN.
const (
	encryptOff          = 0 // only the login is encrypted
	encryptOn           = 1
	encryptNotSupported = 2
	encryptStrict       = 4
)

var requestedEncryption = map[msdsn.Encryption]byte{
	msdsn.EncryptionOff:      encryptOff,
	msdsn.EncryptionRequired: encryptOn,
	msdsn.EncryptionDisabled: encryptNotSupported,
	msdsn.EncryptionStrict:   encryptStrict,
}

// findEncryption returns the value of ENCRYPTION in a PRELOGIN message. The last such option
// counts. Numbers are big-endian.
//
//	{option:1 offset:2 length:2} 0xff values
func findEncryption(message []byte) (value *byte, err error) {
	const optionEncryption, optionBytes, terminator = 1, 5, 0xff
	for rest := message; len(rest) == 0 || rest[0] != terminator; rest = rest[optionBytes:] {
		if len(rest) < optionBytes {
			return nil, errors.New("invalid prelogin option")
		}
		if rest[0] != optionEncryption {
			continue
		}
		offset, length := int(binary.BigEndian.Uint16(rest[1:])), int(binary.BigEndian.Uint16(rest[3:]))
		if length == 0 || offset+length > len(message) {
			return nil, errors.New("invalid prelogin option")
		}
		value = &message[offset]
	}
	if value == nil {
		return nil, errors.New("encrypt negotiation failed")
	}
	return value, nil
}

// negotiateEncryption exchanges PRELOGIN and starts TLS. The driver receives a response that
// offers no encryption. The errors have the texts of the driver.
func (c *guardedConn) negotiateEncryption(packet []byte) error {
	strict := c.config.Encryption == msdsn.EncryptionStrict
	if strict {
		if err := c.startTLS(c.socket, "tds/8.0"); err != nil {
			return err
		}
	}
	offered, err := c.exchangePrelogin(packet)
	if err != nil {
		return err
	}
	if c.config.Encryption == msdsn.EncryptionRequired && (offered == encryptNotSupported || offered == encryptOff) {
		return errors.New("server does not support encryption")
	}
	if !strict && offered != encryptNotSupported {
		if err := c.startTLSInPackets(); err != nil {
			return err
		}
		c.encryptsOnlyLogin = offered == encryptOff
	}
	c.pending, c.complete = []byte{1, 0, 6, 0, 1, 0xff, encryptNotSupported}, true
	return nil
}

// exchangePrelogin sends packet with the configured encryption, and returns that of the server.
func (c *guardedConn) exchangePrelogin(packet []byte) (offered byte, err error) {
	if packet[1] == 0 {
		return 0, errors.New("instance name does not fit into a packet")
	}
	value, err := findEncryption(packet[headerBytes:])
	if err != nil {
		return 0, err
	}
	*value = requestedEncryption[c.config.Encryption]
	if _, err := c.Conn.Write(packet); err != nil {
		return 0, err
	}
	response, err := readMessage(c.Conn)
	if err != nil {
		return 0, err
	}
	if value, err = findEncryption(response); err != nil {
		return 0, err
	}
	return *value, nil
}

// startTLS runs a handshake over transport, and encrypts the following packets.
func (c *guardedConn) startTLS(transport net.Conn, protocols ...string) error {
	config := c.config.TLSConfig.Clone()
	if config == nil { // encryption is disabled, but the server demands it
		config = &tls.Config{ServerName: c.config.Host}
	}
	config.DynamicRecordSizingDisabled = true // SQL Server expects each packet in one record
	config.NextProtos = protocols
	client := tls.Client(transport, config)
	if err := client.Handshake(); err != nil {
		return fmt.Errorf("TLS Handshake failed: %w", err)
	}
	c.Conn = client
	return nil
}

func (c *guardedConn) startTLSInPackets() error {
	packetBytes := max(int(cmp.Or(c.config.PacketSize, defaultPacketBytes)), minPacketBytes)
	transport := &handshakeConn{Conn: c.socket, payloadBytes: packetBytes - headerBytes}
	if err := c.startTLS(transport); err != nil {
		return err
	}
	transport.finished = true
	if err := transport.flush(); err != nil {
		return fmt.Errorf("TLS Handshake flush failed: %w", err)
	}
	return nil
}

// A handshakeConn carries each flight of a TLS handshake in a PRELOGIN message.
type handshakeConn struct {
	net.Conn
	payloadBytes int // of a full packet

	finished  bool // records travel without packets
	inMessage bool // the next packet continues a message
	unsent    []byte
	unread    []byte
}

func (c *handshakeConn) Write(p []byte) (int, error) {
	if c.finished {
		return c.Conn.Write(p)
	}
	c.unsent = append(c.unsent, p...)
	return len(p), nil
}

func (c *handshakeConn) flush() error {
	for number := byte(1); len(c.unsent) > 0; number++ {
		n := min(len(c.unsent), c.payloadBytes)
		if _, err := c.Conn.Write(appendPacket(nil, header{packetPrelogin, number, n == len(c.unsent)}, c.unsent[:n])); err != nil {
			return fmt.Errorf("cannot send handshake packet: %w", err)
		}
		c.unsent = c.unsent[n:]
	}
	return nil
}

func (c *handshakeConn) Read(p []byte) (int, error) {
	if c.finished {
		return c.Conn.Read(p)
	}
	if err := c.flush(); err != nil {
		return 0, err
	}
	for len(c.unread) == 0 {
		payload, last, err := readPacket(c.Conn, nil, !c.inMessage)
		if err != nil {
			return 0, fmt.Errorf("cannot read handshake packet: %w", err)
		}
		c.unread, c.inMessage = payload, !last
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}
