package plan

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
)

// A record holds errors as text, so they are found by gRPC's format. An error that is
// not in quotes extends to a semicolon, an unmatched parenthesis, or the end of the sentence or line.
var (
	quotedRPCError = regexp.MustCompile(`"rpc error: code = (?:[^"\\]|\\.)*"`)
	rpcError       = regexp.MustCompile(`rpc error: code = \w+ desc = ((?:"(?:[^"\\]|\\.)*"|\([^()]*\)|\.\w|[^.;)\n])*)`)
	// searchableErrorText are the parts of an error that users search for.
	searchableErrorText = regexp.MustCompile(`(?:etcdserver|x509|tls): .*`)
)

// rpcCauses translate the transport errors that are normal while a member starts or stops.
var rpcCauses = []struct{ words, cause string }{
	{"connection refused", "connection refused"},
	{"no route to host", "no route to host"},
	{"network is unreachable", "network is unreachable"},
	{"connection reset", "connection closed"},
	{"EOF", "connection closed"},
	{"is closing", "connection closed"},
	{"goaway", "connection closed"},
	{"deadline exceeded", "timed out"},
	{"i/o timeout", "timed out"},
	{"context canceled", "canceled"},
}

// ShortenRPCErrors replaces each gRPC error in text with its cause. It keeps the messages of etcd,
// x509 and TLS, which users search for.
func ShortenRPCErrors(text string) string {
	text = quotedRPCError.ReplaceAllStringFunc(text, func(quoted string) string {
		inner, err := strconv.Unquote(quoted)
		if err != nil {
			return quoted
		}
		return strconv.Quote(ShortenRPCErrors(inner))
	})
	text = rpcError.ReplaceAllStringFunc(text, func(raw string) string {
		desc := rpcError.FindStringSubmatch(raw)[1]
		if own := searchableErrorText.FindString(desc); own != "" {
			if strings.Count(own, `"`)%2 == 1 { // the end of gRPC's own quotes
				i := strings.LastIndex(own, `"`)
				own = own[:i] + own[i+1:]
			}
			return own
		}
		for _, c := range rpcCauses {
			if strings.Contains(desc, c.words) {
				return c.cause
			}
		}
		return desc
	})
	return strings.ReplaceAll(text, "context deadline exceeded", "timed out")
}

// IsEtcdError reports whether err is one of the given errors of etcd.
func IsEtcdError(err error, targets ...error) bool { return etcdclient.Is(err, targets...) }
