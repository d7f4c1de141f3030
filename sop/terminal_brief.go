package sop

import (
	"regexp"
	"strconv"
	"strings"
)

// Subject names the step of a record and the host that it acts on.
func (rec Record) Subject() string {
	if rec.Host == "" || strings.Contains(rec.Title, rec.Host) {
		return rec.Title
	}
	return rec.Host + ": " + rec.Title
}

// Brief is the Detail of a record with each raw gRPC error reduced to its cause, such as
// "connection refused". etcd's own error texts are kept.
func (rec Record) Brief() string { return brief(rec.Detail) }

// A record holds errors as text, so they are found by gRPC's format. An error that is
// not in quotes extends to a semicolon, an unmatched parenthesis or the end of the line.
var (
	quotedRPCError = regexp.MustCompile(`"rpc error: code = (?:[^"\\]|\\.)*"`)
	rpcError       = regexp.MustCompile(`rpc error: code = \w+ desc = ((?:"(?:[^"\\]|\\.)*"|\([^()]*\)|[^;)\n])*)`)
	// ownWords are the parts of an error that users search for.
	ownWords = regexp.MustCompile(`(?:etcdserver|x509|tls): .*`)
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

func brief(text string) string {
	text = quotedRPCError.ReplaceAllStringFunc(text, func(quoted string) string {
		inner, err := strconv.Unquote(quoted)
		if err != nil {
			return quoted
		}
		return strconv.Quote(brief(inner))
	})
	text = rpcError.ReplaceAllStringFunc(text, func(raw string) string {
		desc := rpcError.FindStringSubmatch(raw)[1]
		if own := ownWords.FindString(desc); own != "" {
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
