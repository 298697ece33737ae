package member

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/divvy-collector/divvy/cluster/credentials"
	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// A peerCall is a request that this node sends to a peer.
type peerCall struct {
	secret    credentials.Secret
	addr      string
	recipient string // the name of the peer; required for data other than the roster
	route     string
	body      []byte
}

// An exchange is a call whose response has begun. Its body must be closed; the methods that read it do so.
type exchange struct {
	envelope envelope
	response *http.Response
	sentAt   time.Time
}

// A rejectionError is the response of a peer that rejected a request.
type rejectionError struct {
	status int
	text   string
}

// Error returns the status and the peer's reason.
func (r rejectionError) Error() string {
	return fmt.Sprintf("peer returned %d %s: %s", r.status, http.StatusText(r.status), r.text)
}

// start sends a call, and returns when the headers of the response have arrived.
func (c *peerClient) start(ctx context.Context, call peerCall) (*exchange, error) {
	if call.secret == credentials.None {
		return c.startBelow(ctx, plainBase, func(credentials.Secret, exchangeID) envelope { return plainEnvelope{} }, call)
	}

	x, err := c.startBelow(ctx, sealedBase, newSealedEnvelope, call)
	if err == nil && x.response.StatusCode == http.StatusNotFound && !x.isSealed() { // 0.6.0
		x.response.Body.Close()
		return c.startSigned(ctx, call)
	}
	return x, err
}

// startBelow sends a call to its route below base.
func (c *peerClient) startBelow(
	ctx context.Context, base string, newEnvelope func(credentials.Secret, exchangeID) envelope, call peerCall,
) (*exchange, error) {
	scheme := "http://"
	if c.cfg.TLS != nil {
		scheme = "https://"
	}
	target, err := url.Parse(scheme + call.addr + base + call.route)
	if err != nil {
		return nil, err
	}

	header := http.Header{clusterHeader: {c.cfg.Cluster}}
	if call.recipient != "" {
		header.Set(recipientHeader, url.PathEscape(call.recipient))
	}
	env := newEnvelope(call.secret, exchangeID{cluster: c.cfg.Cluster, path: target.Path, salt: rand.Text()})
	body := env.seal(header, requestPart, call.body)

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, target.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header = header

	sentAt := time.Now()
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, err
	}
	return &exchange{envelope: env, response: resp, sentAt: sentAt}, nil
}

// isSealed reports whether the response claims to be in the envelope. The rejection of a request is not.
func (x *exchange) isSealed() bool { return x.response.Header.Get(sealHeader) != "" }

// readContent returns the content of a successful response of at most limit bytes, or a rejectionError.
func (x *exchange) readContent(limit int64) ([]byte, error) {
	defer x.response.Body.Close()
	content, err := readAtMost(x.response.Body, limit+sealOverheadBytes)
	if err != nil {
		return nil, err
	}

	status := x.response.StatusCode
	if status == http.StatusOK || x.isSealed() {
		content, err = x.envelope.open(x.response.Header, responsePart(status), content)
		if err != nil {
			return nil, errors.New("response does not have this cluster's secret")
		}
	}

	if status != http.StatusOK {
		return nil, rejectionError{status, firstLine(content)}
	}
	return content, nil
}

// readMessage returns the response to a message.
func (x *exchange) readMessage() (roster.Message, error) {
	content, err := x.readContent(maxMessageBytes)
	switch {
	case x.response.StatusCode == http.StatusNotFound:
		return roster.Message{}, errNoRoute
	case err != nil:
		return roster.Message{}, err
	}
	return roster.DecodeMessage(content)
}

// readAtMost reads all of r, or fails if that is more than limit bytes.
func readAtMost(r io.Reader, limit int64) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err == nil && int64(len(b)) > limit {
		err = fmt.Errorf("response is longer than %d bytes", limit)
	}
	return b, err
}

// firstLine returns the first line of b, at most 200 bytes.
func firstLine(b []byte) string {
	line, _, _ := bytes.Cut(bytes.TrimSpace(b), []byte("\n"))
	return string(line[:min(len(line), 200)])
}

// withoutURL unwraps a url.Error. The address is shown beside the error anyway.
func withoutURL(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		return u.Err
	}
	return err
}
