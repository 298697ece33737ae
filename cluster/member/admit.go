package member

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/cluster/credentials"
)

// A peerRequest is an authenticated request of a peer.
type peerRequest struct {
	secret   credentials.Secret
	envelope envelope
	body     []byte
}

// respond writes the response in the envelope of the request.
func (p peerRequest) respond(w http.ResponseWriter, status int, content []byte) {
	body := p.envelope.seal(w.Header(), responsePart(status), content)
	w.Header().Set("Content-Type", "application/octet-stream")
	w.WriteHeader(status)
	_, _ = w.Write(body) // fails only if the client has gone
}

// admitRequest reads and authenticates a request with at most limit bytes of content, or writes an error response.
func (s *peerServer) admitRequest(w http.ResponseWriter, r *http.Request, limit int64) (_ peerRequest, ok bool) {
	if isSealed(r) {
		limit += sealOverheadBytes
	}
	body, err := readBody(w, r, limit)
	if err != nil {
		s.rejectRequest(w, r, http.StatusRequestEntityTooLarge, err)
		return peerRequest{}, false
	}

	if cluster := r.Header.Get(clusterHeader); cluster != s.cfg.Cluster {
		s.rejectRequest(w, r, http.StatusConflict, fmt.Errorf("this is cluster %q, not %.100q", s.cfg.Cluster, cluster))
		return peerRequest{}, false
	}

	request, err := openRequest(r, body, s.keys.listAccepted())
	if _, isSigned := request.envelope.(signedEnvelope); isSigned { // 0.6.0
		err = s.admitClearText(r, request)
	}
	if err != nil {
		s.rejections.record(r.RemoteAddr, err, time.Now())
		s.rejectRequest(w, r, http.StatusUnauthorized, err)
		return peerRequest{}, false
	}
	return request, true
}

func isSealed(r *http.Request) bool { return strings.HasPrefix(r.URL.Path, sealedBase) }

// openRequest returns the content of a request that has one of the secrets.
func openRequest(r *http.Request, body []byte, secrets credentials.List) (peerRequest, error) {
	seal := r.Header.Get(sealHeader)
	if seal == "" && !isSealed(r) {
		if !secrets.IsOpen() {
			return peerRequest{}, errNoSecret
		}
		return peerRequest{secret: credentials.None, envelope: plainEnvelope{}, body: body}, nil
	}

	id := exchangeID{cluster: r.Header.Get(clusterHeader), path: r.URL.Path, salt: seal}
	newEnvelope := newSealedEnvelope
	if !isSealed(r) { // 0.6.0
		id.salt, _, _ = strings.Cut(seal, ".")
		newEnvelope = newSignedEnvelope
	}

	reason := errHasSecret
	for _, secret := range secrets {
		if secret == credentials.None {
			continue
		}

		env := newEnvelope(secret, id)
		if content, err := env.open(r.Header, requestPart, body); err == nil {
			return peerRequest{secret: secret, envelope: env, body: content}, nil
		}
		reason = errOtherSecret
	}
	return peerRequest{}, reason
}

// readBody reads the body of a request. It fails if the body exceeds limit bytes or arrives too slowly.
func readBody(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, error) {
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(messageTimeout))

	// A reused buffer leaves less garbage than a growing one, and trusts no announced length.
	buf := bodyBuffers.Get().(*bytes.Buffer)
	defer bodyBuffers.Put(buf)
	buf.Reset()

	if _, err := buf.ReadFrom(http.MaxBytesReader(w, r.Body, limit)); err != nil {
		return nil, err
	}
	return bytes.Clone(buf.Bytes()), nil
}

var bodyBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}
