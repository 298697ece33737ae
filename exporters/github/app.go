package github

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/net/http/httpguts"

	"github.com/divvy-collector/divvy/base/charset"
)

// An App is an installation of a GitHub app.
type App struct {
	ID             int64   // of the app
	InstallationID int64   // of its installation
	KeyFile        string  // the private key in PEM format; it is read for each new token
	RateLimit      float64 // requests per hour; a lower limit means that the token has expired
}

// refreshToken requests an installation token, unless the current one has the app's rate limit.
func (c *Client) refreshToken(ctx context.Context) error {
	app := c.config.App
	header, err := c.getRateLimitHeader(ctx)
	if err := c.logStatusError(err); err != nil {
		return err
	}
	if limit, err := strconv.ParseFloat(header.Get("X-RateLimit-Limit"), 64); err == nil && limit >= app.RateLimit {
		return nil
	}

	assertion, err := app.signJWT(time.Now())
	if err != nil {
		return fmt.Errorf("read the key of the app: %w", err)
	}

	u := c.buildURL(fmt.Sprintf("app/installations/%d/access_tokens", app.InstallationID))
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, u.String(), nil)
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+assertion)
	req.Header.Set("Accept", "application/vnd.github.v3+json")

	return c.send(req, func(resp *http.Response) error {
		if err := checkStatus(resp); err != nil {
			return err
		}

		var result struct{ Token string }
		if err := decodeObject(resp.Body, &result); err != nil {
			return err
		}

		// Every later request would fail with such a token, including the one that replaces it.
		if !httpguts.ValidHeaderFieldValue(result.Token) {
			return errors.New("the token has invalid characters")
		}
		c.token.Store(&result.Token)
		return nil
	})
}

// signJWT returns the app's credentials. Their times allow for a difference between the clocks.
func (a *App) signJWT(now time.Time) (string, error) {
	text, err := charset.ReadStream(a.KeyFile)
	if err != nil {
		return "", err
	}

	key, err := jwt.ParseRSAPrivateKeyFromPEM(text)
	if err != nil {
		return "", err
	}

	return jwt.NewWithClaims(jwt.SigningMethodRS256, jwt.RegisteredClaims{
		Issuer:    strconv.FormatInt(a.ID, 10),
		IssuedAt:  jwt.NewNumericDate(now.Add(-time.Minute)),
		ExpiresAt: jwt.NewNumericDate(now.Add(5 * time.Minute)),
	}).SignedString(key)
}
