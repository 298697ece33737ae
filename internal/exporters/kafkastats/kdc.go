package kafkastats

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/messages"
)

const (
	kdcTimeout       = 5 * time.Second // for each address and protocol, as in gokrb5
	maxKerberosBytes = 128 << 10       // twice the largest ticket of Active Directory
)

type (
	kdcRequest interface{ Marshal() ([]byte, error) }
	kdcReply   interface{ Unmarshal([]byte) error }
)

// queryKDC sends request to the KDCs of realm until one responds. A rejection is a messages.KRBError.
func (k *kerberosClient) queryKDC(ctx context.Context, realm string, request kdcRequest, reply kdcReply) error {
	body, err := request.Marshal()
	if err != nil {
		return err
	}
	networks := []string{"tcp", "udp"}
	if limit := k.user.Config.LibDefaults.UDPPreferenceLimit; limit == 1 {
		networks = []string{"tcp"}
	} else if len(body) <= limit {
		networks = []string{"udp", "tcp"}
	}
	var failures error
	for _, network := range networks {
		_, addresses, err := k.user.Config.GetKDCs(realm, network == "tcp")
		failures = errors.Join(failures, err)
		for rank := 1; rank <= len(addresses) && ctx.Err() == nil; rank++ {
			response, err := k.sendRequest(ctx, network, addresses[rank], body)
			if err != nil {
				failures = errors.Join(failures, fmt.Errorf("query the KDC %s over %s: %w", addresses[rank], network, err))
				continue
			}
			var rejection messages.KRBError
			if rejection.Unmarshal(response) != nil {
				return reply.Unmarshal(response)
			}
			if rejection.ErrorCode != errorcode.KRB_ERR_RESPONSE_TOO_BIG {
				return rejection
			}
			failures = errors.Join(failures, rejection)
			break
		}
	}
	return errors.Join(fmt.Errorf("no KDC of the realm %.100q has responded", realm), failures, ctx.Err())
}

func (k *kerberosClient) sendRequest(ctx context.Context, network, address string, request []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, kdcTimeout)
	defer cancel()
	conn, err := k.dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	if network == "tcp" {
		return exchangeFrames(conn, request)
	}
	if _, err := conn.Write(request); err != nil {
		return nil, err
	}
	response := make([]byte, 1<<16)
	n, err := conn.Read(response)
	if err == nil && n == 0 {
		err = io.ErrUnexpectedEOF
	}
	return response[:n], err
}

// encodeFrame returns a message for a KDC over TCP, or a token for a broker.
//
//	| length: 4 | body |
func encodeFrame(body []byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

// exchangeFrames sends request and returns the body of the response.
func exchangeFrames(conn net.Conn, request []byte) ([]byte, error) {
	if _, err := conn.Write(encodeFrame(request)); err != nil {
		return nil, err
	}
	var length uint32
	if err := binary.Read(conn, binary.BigEndian, &length); err != nil {
		return nil, err
	}
	if length == 0 || length > maxKerberosBytes {
		return nil, fmt.Errorf("a response has %d bytes; the range is 1 to %d", length, maxKerberosBytes)
	}
	response := make([]byte, length)
	_, err := io.ReadFull(conn, response)
	return response, err
}
