// Package post sends requests over plain HTTP/1.1.
//
// Deprecated: use [github.com/divvy-collector/divvy/deliver/post].
package post

import (
	"net/url"

	"github.com/divvy-collector/divvy/deliver/post"
)

// ErrUnusual reports a response that must be read with net/http.
//
// Deprecated: use [post.ErrUnusual].
var ErrUnusual = post.ErrUnusual

// An Answer holds the status code of a response and the start of its body.
//
// Deprecated: use [post.Answer].
type Answer = post.Answer

// A Client sends requests to one URL.
//
// Deprecated: use [post.Client].
type Client = post.Client

// A Dial opens a connection.
//
// Deprecated: use [post.Dial].
type Dial = post.Dial

// A Request holds the header fields, the body and the timeout of a request.
//
// Deprecated: use [post.Request].
type Request = post.Request

// New returns a client for u.
//
// Deprecated: use [post.New].
func New(u *url.URL, dial Dial) *Client { return post.New(u, dial) }

// Plain reports whether a Client can send requests to u.
//
// Deprecated: use [post.Plain].
func Plain(u *url.URL) bool { return post.Plain(u) }
