package faro

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/base/memory"
)

// A loader reads the map of one script.
type loader struct {
	*SourceMapConfig
	reserved *memory.Reservation
}

// loadMap tries the directories, then the remote locations, then the script itself. It returns no
// content if there is no map. base is the base URL of the sources in the map.
func (l loader) loadMap(ctx context.Context, script, release string) (content []byte, base string, err error) {
	for _, isRemote := range []bool{false, true} {
		for _, location := range l.Locations {
			name := location.locateMap(script, release)
			if name == "" || isHTTP(name) != isRemote {
				continue
			}

			if isRemote {
				content, err = l.download(ctx, name, slices.Concat(l.Origins, []string{"*", location.getOrigin()}))
			} else {
				content, err = l.readFile(name)
			}
			if err == nil {
				return content, script, nil
			}
		}
	}

	if u, invalid := url.Parse(script); invalid == nil && checkOrigin(u, l.Origins) == nil {
		return l.followScript(ctx, u)
	}
	return nil, "", err
}

func (l loader) readFile(name string) (content []byte, err error) {
	f, err := os.Open(name)
	if err == nil {
		defer f.Close()
		content, err = l.readLimited(f)
	}
	l.Metrics.countRead(err)
	return content, err
}

func (l loader) readLimited(in io.Reader) ([]byte, error) {
	content, err := l.reserved.ReadAll(io.LimitReader(in, maxFileBytes+1), 0)
	if len(content) > maxFileBytes {
		return nil, fmt.Errorf("the file has more than %d MiB", maxFileBytes>>20)
	}
	return content, err
}

// followScript returns the map that the last comment of a script contains or names.
func (l loader) followScript(ctx context.Context, script *url.URL) (content []byte, base string, err error) {
	code, err := l.download(ctx, script.String(), l.Origins)
	start := max(
		bytes.LastIndex(code, []byte("//# sourceMappingURL=")),
		bytes.LastIndex(code, []byte("//@ sourceMappingURL=")))
	if err != nil || start < 0 {
		return nil, "", err
	}

	comment, _, _ := strings.Cut(string(code[start:]), "\n")
	_, reference, _ := strings.Cut(comment, "=")
	reference = strings.TrimSpace(reference)
	if strings.HasPrefix(reference, "data:") {
		content, err = decodeDataURL(reference)
		return content, script.String(), err
	}

	u, err := script.Parse(reference)
	if err != nil {
		return nil, "", errors.New("the script has an invalid sourceMappingURL")
	}
	content, err = l.download(ctx, u.String(), l.Origins)
	return content, u.String(), err
}

func decodeDataURL(address string) ([]byte, error) {
	header, data, _ := strings.Cut(address, ",")
	if strings.HasSuffix(header, ";base64") {
		return base64.StdEncoding.DecodeString(data)
	}
	data, err := url.PathUnescape(data)
	return []byte(data), err
}

func (l loader) download(ctx context.Context, address string, origins []string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}

	client := &http.Client{Transport: newTransport(origins), CheckRedirect: httpauth.CheckRedirect, Timeout: l.Timeout}
	response, err := client.Do(request)
	if err != nil {
		l.Metrics.downloads.WithLabelValues("?").Inc()
		return nil, err
	}
	defer response.Body.Close()

	l.Metrics.downloads.WithLabelValues(strconv.Itoa(response.StatusCode)).Inc()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("download %s: HTTP %d", trimQuery(request.URL.Redacted()), response.StatusCode)
	}
	return l.readLimited(response.Body)
}
