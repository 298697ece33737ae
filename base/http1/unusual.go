package http1

import (
	"bufio"
	"io"
	"net/http"
)

// ReadFinalResponse parses an unusual response with net/http, and skips informational ones. The
// caller closes the connection instead of the body, whose Close would read on.
func ReadFinalResponse(r io.Reader) (*http.Response, error) {
	in := bufio.NewReader(r)
	for {
		resp, err := http.ReadResponse(in, nil)
		if err != nil || resp.StatusCode/100 != 1 || resp.StatusCode == http.StatusSwitchingProtocols {
			return resp, err
		}
	}
}
