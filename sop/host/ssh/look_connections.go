package ssh

import (
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

// connectionError parses the exit status and output of a connection attempt. It returns "" on success.
func connectionError(value string) (string, error) {
	status, text, _ := strings.Cut(value, " ")
	words, err := decode(text)
	switch {
	case err != nil:
		return "", err
	case status == "0":
		return "", nil
	case status == "124" && len(words) == 0:
		return "connection timed out", nil
	case len(words) == 0:
		return "exit status " + status, nil
	}
	return strings.TrimSpace(string(words)), nil
}

// maxBody is the maximum number of bytes kept of a response body.
const maxBody = 64 << 10

// replyOf parses the output of curl -i: header, empty line, body. The script appends a line
// with the exit status, which is missing if the body was truncated.
func replyOf(b []byte) host.Reply {
	text := string(b)
	status := "0"
	if i := strings.LastIndex(text, "\netcdrill:"); i >= 0 && len(text)-i < 20 {
		text, status = text[:i], strings.TrimSpace(text[i+len("\netcdrill:"):])
	}
	for strings.HasPrefix(text, "HTTP/") {
		head, body, ok := cutHead(text)
		f := strings.Fields(head)
		if !ok || len(f) < 2 {
			break
		}
		code, err := strconv.Atoi(f[1])
		if err != nil {
			break
		}
		if code < 200 {
			text = body // 100 Continue precedes the final response
			continue
		}
		return host.Reply{Status: code, Body: []byte(body[:min(len(body), maxBody)])}
	}
	problem := strings.TrimSpace(text)
	if problem == "" {
		problem = "exit status " + status
	}
	return host.Reply{Problem: problem}
}

func cutHead(text string) (head, body string, ok bool) {
	i, j := strings.Index(text, "\r\n\r\n"), strings.Index(text, "\n\n")
	switch {
	case i >= 0 && (j < 0 || i < j):
		return text[:i], text[i+4:], true
	case j >= 0:
		return text[:j], text[j+2:], true
	}
	return text, "", false
}
