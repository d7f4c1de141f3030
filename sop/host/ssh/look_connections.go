package ssh

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

// listeners parses lines of the kernel's socket tables.
func (a *reading) listeners(tables string) error {
	for l := range strings.Lines(tables) {
		const local, inode = 1, 9
		f := strings.Fields(l)
		if len(f) <= inode {
			return errShort
		}
		_, text, _ := strings.Cut(f[local], ":")
		port, err := strconv.ParseUint(text, 16, 16)
		if err != nil {
			return err
		}
		a.inodes[f[inode]], a.facts.Ports[int(port)] = int(port), host.UnknownListener
	}
	return nil
}

// addresses parses the output of a program, which is ip or hostname.
func (a *reading) addresses(text string, hasInterfaces bool) {
	for l := range strings.Lines(text) {
		words := strings.Fields(l)
		if hasInterfaces && len(words) > 3 { // 2: eth0 inet 10.10.10.10/24 brd 10.10.10.255
			words = words[3:4]
		}
		for _, word := range words {
			word, _, _ = strings.Cut(word, "/")
			word, _, _ = strings.Cut(word, "%")
			addr, err := netip.ParseAddr(word)
			if err == nil && !addr.IsLoopback() && !addr.IsLinkLocalUnicast() && !slices.Contains(a.facts.Addrs, addr.String()) {
				a.facts.Addrs = append(a.facts.Addrs, addr.String())
			}
		}
	}
}

// dials parses, for each address, bash's messages and then a line "=NUMBER STATUS".
func (a *reading) dials(text string) error {
	var messages string
	for l := range strings.Lines(text) {
		var i, status int
		if _, err := fmt.Sscanf(l, "=%d %d\n", &i, &status); err != nil {
			messages += l
			continue
		}
		if messages = cmp.Or(messages, "exit status "+strconv.Itoa(status)); status == 0 {
			messages = ""
		}
		if err := a.dial(i, messages); err != nil {
			return err
		}
		messages = ""
	}
	return nil
}

// dial records the result of one connection; problem is empty if it succeeded.
func (a *reading) dial(i int, problem string) error {
	address, err := asked(a.q.Dial, i)
	if err == nil {
		a.facts.Dials[address] = refusalIn(problem)
	}
	return err
}

// refusalIn extracts the reason from bash's connection error: the end of its first line.
func refusalIn(text string) string {
	first, _, _ := strings.Cut(text, "\n")
	if i := strings.LastIndex(first, ": "); i >= 0 && (strings.HasPrefix(first, "bash") || strings.Contains(first, "/dev/tcp/")) {
		first = first[i+2:]
	}
	return strings.TrimSpace(first)
}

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

// socketHolder names the program that has the socket with an inode. Until it executes its program, a process
// that systemd starts has its parent's sockets and a name in parentheses.
func (a *reading) socketHolder(r result) {
	inode, program, _ := strings.Cut(r.value, " ")
	if port, ok := a.inodes[inode]; ok && program != "" && !strings.HasPrefix(program, "(") {
		a.facts.Ports[port] = program
	}
}

func (a *reading) callers(r result) (err error) {
	a.facts.Callers, err = host.CallersIn(r.text(), a.q.Callers)
	return err
}

func (a *reading) outgoingConnections(r result) (err error) {
	a.facts.SocketOwners = map[string]host.SocketOwner{}
	a.clientEnds, err = host.ClientEndsIn(r.text(), a.q.ClientsOf)
	return err
}

// clientSocket gives a socket to the process that was reported last.
func (a *reading) clientSocket(r result) {
	if end, isListed := a.clientEnds[r.value]; isListed {
		a.facts.SocketOwners[end] = a.client
	}
}

func (a *reading) singleDial(r result) error {
	problem, err := connectionError(r.value)
	return errors.Join(err, a.dial(r.index, problem))
}

func (a *reading) handshake(r result) error {
	_, err := asked(a.q.TLS, r.index)
	if err == nil {
		a.facts.Handshakes[r.index], err = connectionError(r.value)
	}
	return err
}
