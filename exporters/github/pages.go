package github

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/divvy-collector/divvy/base/supervise"
)

// readList calls add, concurrently, for the elements of all pages of a list. It requests the pages
// in batches, and stops after a batch with an empty page.
func readList[T any](ctx context.Context, c *Client, u url.URL, add func(T) error) error {
	var last int
	err := c.get(ctx, u, func(header http.Header, body io.Reader) (err error) {
		if last, err = parseLastPage(header.Get("Link")); err == nil {
			_, err = decodeList(body, add)
		}
		return err
	})

	for first := 2; err == nil && first <= last; first += maxConcurrentRequests {
		n := min(maxConcurrentRequests, last-first+1)
		counts := make([]int, n)
		errs := make([]error, n)
		var batch supervise.Parallel
		for i := range n {
			batch.Go(func() {
				errs[i] = c.get(ctx, setParameter(u, "page", strconv.Itoa(first+i)), func(_ http.Header, body io.Reader) (err error) {
					counts[i], err = decodeList(body, add)
					return err
				})
			})
		}
		batch.Wait()

		err = cmp.Or(errs...)
		if slices.Contains(counts, 0) {
			break
		}
	}
	return err
}

// parseLastPage returns the number of the last page in a Link header, or 1 if it has none.
//
//	<https://host/path?page=2>; rel="next", <https://host/path?page=7>; rel="last"
func parseLastPage(header string) (int, error) {
	for link := range strings.SplitSeq(header, "<") {
		target, parameters, _ := strings.Cut(link, ">")
		if !strings.Contains(parameters, `rel="last"`) && !strings.Contains(parameters, "rel=last") {
			continue
		}

		_, query, _ := strings.Cut(target, "?")
		for parameter := range strings.SplitSeq(query, "&") {
			if text, ok := strings.CutPrefix(parameter, "page="); ok {
				page, err := strconv.Atoi(text)
				if err != nil || page > maxPages {
					return 0, fmt.Errorf("the last page is %.20q; the limit is %d", text, maxPages)
				}
				return page, nil
			}
		}
	}
	return 1, nil
}
