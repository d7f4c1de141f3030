package judge

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/internal/hosttools"
)

// A portMove is a member's change from the port that its clients use to another.
type portMove struct{ from, to string }

// checkClientPorts returns an error that names the members that run, but on another client port.
func (ev *Evidence) checkClientPorts(ctx context.Context) error {
	moved := map[portMove][]string{}
	for _, name := range ev.Members {
		if move, ok := ev.portMoveOf(ctx, name); ok {
			moved[move] = append(moved[move], name)
		}
	}
	var sentences []string
	for move, hosts := range moved {
		sentences = append(sentences, fmt.Sprintf("etcd runs on %s, but clients cannot reach it: it listens on port %s, and they use port %s",
			strings.Join(hosts, ", "), move.to, move.from))
	}
	if len(sentences) == 0 {
		return nil
	}
	slices.Sort(sentences)
	return errors.New(strings.Join(sentences, "; "))
}

// portMoveOf tries the port that clients use, and then those in the member's settings.
func (ev *Evidence) portMoveOf(ctx context.Context, name string) (portMove, bool) {
	usual, err := ev.Rig.ClientURL(name)
	if err != nil || ev.acceptsConnection(ctx, name, portIn(usual)) {
		return portMove{}, false
	}
	service, err := hosttools.ReadService(ctx, ev.Rig.Backend.Host(name))
	if err != nil {
		return portMove{}, false
	}
	ports := clientPortsIn(service.Text)
	if slices.Contains(ports, portIn(usual)) { // the member may be starting
		return portMove{}, false
	}
	i := slices.IndexFunc(ports, func(port string) bool { return ev.acceptsConnection(ctx, name, port) })
	if i < 0 {
		return portMove{}, false
	}
	return portMove{from: portIn(usual), to: ports[i]}, true
}

func (ev *Evidence) acceptsConnection(ctx context.Context, name, port string) bool {
	ctx, stop := context.WithTimeout(ctx, ev.Meter.Stretch(time.Second))
	defer stop()
	conn, err := ev.Rig.Connector(embedded.Client)(ctx, net.JoinHostPort(name, port))
	if err != nil {
		return false
	}
	_ = conn.Close() // nothing was sent
	return true
}

// listenClientURLs matches that setting as a flag, a variable or a YAML key.
var listenClientURLs = regexp.MustCompile(`(?i)listen[-_]client[-_]urls["'=: ]+([^\s"']+)`)

// clientPortsIn returns the client ports that a member's settings name.
func clientPortsIn(settings string) (ports []string) {
	for _, match := range listenClientURLs.FindAllStringSubmatch(settings, -1) {
		for rawURL := range strings.SplitSeq(match[1], ",") {
			if port := portIn(rawURL); port != "" {
				ports = append(ports, port)
			}
		}
	}
	return ports
}

func portIn(rawURL string) string {
	u, err := url.Parse(rawURL)
	if err != nil {
		return ""
	}
	return u.Port()
}
