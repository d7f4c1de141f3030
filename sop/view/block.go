package view

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"net/netip"
	"path"
	"strings"
)

// A host that is off cannot get a fence, but the members' hosts can keep it from etcd. A block is one systemd unit on
// one such host. That unit is its own record, and systemd starts it before etcd, also after a reboot.

// BlockPattern matches the unit file of each block. The name has neither "etcd" nor "patroni" in it, because those
// words mark the units of members and of clients.
const BlockPattern = "/etc/systemd/system/postgres-fence-*.service"

// A Block keeps the instance on a silent host from one member.
type Block struct {
	By        string       `json:"by"`     // the name of the target
	Prefix    string       `json:"prefix"` // of the instance's scope
	Rival     string       `json:"host"`   // the silent host
	Addresses []netip.Addr `json:"addresses"`
	EtcdUnit  string       `json:"etcd_unit"`
	// OwnPorts are the member's client port and peer port. RivalPort is the peer port on the silent host, if that has
	// a member, which would let its own Patroni in. Its client port stays open: an instance that cannot reach a
	// working etcd loses its key, and nobody asks it for its position.
	OwnPorts  []int `json:"own_ports"`
	RivalPort int   `json:"rival_port,omitempty"`

	Member string `json:"-"` // the host that it is on
}

const blockHeader = "# etcdrill keeps a silent host from etcd, so that its PostgreSQL is not promoted. " +
	"startCluster lifts that fence.\n# "

// Unit returns the name of its unit.
func (b Block) Unit() string {
	sum := crc32.ChecksumIEEE([]byte(b.EtcdUnit + " " + b.Prefix + " " + b.Rival))
	return strings.Replace(path.Base(BlockPattern), "*", fmt.Sprintf("%08x", sum), 1)
}

// Path returns where the file of that unit is.
func (b Block) Path() string { return path.Join(path.Dir(BlockPattern), b.Unit()) }

// UnitFile returns the content of that file, for a host with the program ip at some path. Routing rules need no
// firewall, and no firewall's reload removes them. systemd-networkd leaves those of the protocol "kernel" alone.
func (b Block) UnitFile(ip string) []byte {
	var selectors []string
	for _, port := range b.OwnPorts {
		selectors = append(selectors, fmt.Sprintf("sport %d", port))
	}
	if b.RivalPort != 0 {
		selectors = append(selectors, fmt.Sprintf("dport %d", b.RivalPort))
	}
	record, _ := json.Marshal(b) // it has only plain values
	text := fmt.Appendf(nil, "%s%s\n[Unit]\nDescription=Keep a silent PostgreSQL host from etcd\nBefore=%s\n\n",
		blockHeader, record, b.EtcdUnit)
	text = append(text, "[Service]\nType=oneshot\nRemainAfterExit=yes\n"...)
	for _, address := range b.Addresses {
		family := "-6"
		if address.Is4() {
			family = "-4"
		}
		for _, selector := range selectors {
			rule := fmt.Sprintf("to %s ipproto tcp %s protocol kernel prohibit", address, selector)
			text = fmt.Appendf(text, "ExecStart=%[1]s %[2]s rule add %[3]s\nExecStopPost=-%[1]s %[2]s rule del %[3]s\n", ip, family, rule)
		}
	}
	return fmt.Appendf(text, "\n[Install]\nWantedBy=%s\n", b.EtcdUnit)
}

// ParseBlock reads the record in the file of a unit.
func ParseBlock(unitFile []byte) (b Block, isBlock bool) {
	rest, hasHeader := bytes.CutPrefix(unitFile, []byte(blockHeader))
	record, _, _ := bytes.Cut(rest, []byte("\n"))
	err := json.Unmarshal(record, &b)
	return b, hasHeader && err == nil
}

// Blocks returns those on the hosts of the members, whether they are in force or not.
func Blocks(v View) (all []Block) {
	for _, member := range v.Wanted.Hosts {
		facts := v.HostOrZero(member.Name).Facts
		for _, file := range facts.Globs[BlockPattern] {
			if b, isBlock := ParseBlock(facts.Files[file].Content); isBlock && b.EtcdUnit == v.UnitName(member.Name) {
				b.Member = member.Name
				all = append(all, b)
			}
		}
	}
	return all
}

// A SilenceSurvey says what the members' hosts could do about some hosts that do not answer the admin host.
type SilenceSurvey struct {
	Hosts map[string]SilentHost
	// IPProgram has the path of the program ip on each member's host that has it.
	IPProgram map[string]string
}

// A SilentHost is one of those hosts.
type SilentHost struct {
	Addresses []netip.Addr
	// HasUnknownAddress is set if one of its names could not be resolved.
	HasUnknownAddress bool
	// IsSilentForMembers is set if every member's host that answers has tried all its addresses in vain.
	IsSilentForMembers bool
}
