package describe

import (
	"net/netip"
	"strings"

	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/view"
)

// assignAddresses gives each host one address of its own, and puts it into its URLs.
func (c *capturer) assignAddresses() {
	taken := map[string]bool{}
	for _, h := range c.Hosts {
		taken[h.Name] = true
	}
	for n := range c.Hosts {
		h := &c.Hosts[n]
		belongsToAnother := taken[h.Address] && h.Address != h.Name
		if h.Address == "" || belongsToAnother {
			h.Address = freeAddress(taken)
		}
		taken[h.Address] = true
		if in := h.Installation; in != nil {
			in.PeerURL = c.withOwnAddress(*h, in.PeerURL)
			in.ClientURL = c.withOwnAddress(*h, in.ClientURL)
		}
	}
}

func freeAddress(taken map[string]bool) string {
	address := netip.MustParseAddr("198.18.0.10") // RFC 2544 reserves this network for tests
	for taken[address.String()] {
		address = address.Next()
	}
	return address.String()
}

// withOwnAddress replaces another address of a host in one of its URLs. A host name stays.
func (c *capturer) withOwnAddress(h capture.Host, url string) string {
	inURL := view.HostOfURL(url)
	isHostName := view.IsHostName(inURL) && inURL != "localhost"
	if isHostName || inURL == h.Address {
		return url
	}
	c.noteUnknown("the second address of %s in its URLs", h.Name)
	return strings.Replace(url, inURL, h.Address, 1)
}
