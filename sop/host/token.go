package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrUnclaimed means that a change required the host's lock, and the host has none. Nothing was changed.
var ErrUnclaimed = errors.New("the host's lock is gone")

type tokenKey struct{}

type requiredToken struct {
	token string
	hosts []string
}

// RequireToken returns a context in which each of some hosts makes a change only while its lock has a token.
// The host checks that in the command that makes the change, so a run cannot be suspended between the two.
// Otherwise the change fails with ErrClaimed or ErrUnclaimed.
func RequireToken(ctx context.Context, token string, hosts ...string) context.Context {
	return context.WithValue(ctx, tokenKey{}, requiredToken{token, hosts})
}

// RequiredToken returns the token that a Host has to check before a change, or "" if there is none.
func RequiredToken(ctx context.Context, name string) string {
	required, _ := ctx.Value(tokenKey{}).(requiredToken)
	if !slices.Contains(required.hosts, name) {
		return ""
	}
	return required.token
}

// ParseClaim reads the content of LockPath. The token is empty if there is no content.
func ParseClaim(content []byte) Claim {
	token, owner, _ := strings.Cut(string(content), "\n")
	return Claim{Token: token, Owner: strings.TrimSpace(owner)}
}

// CheckToken compares a host's lock with a required token. Any lock will do if that token is empty.
func (a Claim) CheckToken(required string) error {
	switch {
	case required == "", a.Token == required:
		return nil
	case a.Token == "":
		return ErrUnclaimed
	}
	return fmt.Errorf("%w: %s", ErrClaimed, a.Owner)
}
