package clients

import (
	"cmp"
	"net"
	"net/netip"
	"path"
	"regexp"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

// OwnAddressKeys are the settings in which a Patroni has addresses of its own host.
var OwnAddressKeys = []string{
	"restapi.listen", "restapi.connect_address", "postgresql.listen", "postgresql.connect_address",
}

// AddressesIn returns the addresses in one of OwnAddressKeys. postgresql.listen may have several.
func (i PatroniInstance) AddressesIn(facts host.Facts, key string) (addresses []string) {
	values, _ := i.patroniSettings(facts) // Unreadable has the error
	list := values[key]
	if port := strings.LastIndexByte(list, ':'); port > strings.LastIndexByte(list, ']') {
		list = list[:port]
	}
	return strings.FieldsFunc(list, func(r rune) bool { return strings.ContainsRune(", []", r) })
}

// HBAFile returns the path of the instance's pg_hba.conf, or "" if it is not known.
func (i PatroniInstance) HBAFile() string {
	if path.IsAbs(i.hbaFile) {
		return i.hbaFile
	}
	if dir := cmp.Or(i.ConfigDir, i.DataDir); path.IsAbs(dir) {
		return path.Join(dir, cmp.Or(i.hbaFile, "pg_hba.conf"))
	}
	return ""
}

// An HBARule is a line of pg_hba for TCP connections from a network.
type HBARule struct {
	Database, User string
	Network        netip.Prefix
}

// hbaRule matches the database, the user, the address, and the netmask if that is a field of its own.
var hbaRule = regexp.MustCompile(`(?m)(?:^|,)[ \t]*host\w*\s+(\S+)\s+(\S+)\s+(\S+)\s+([0-9.]*)`)

// HBARules returns the instance's rules, and the place to edit them. file is the content of its HBAFile.
func (i PatroniInstance) HBARules(file []byte) (rules []HBARule, place string) {
	text := string(file)
	switch {
	case i.WritesHBAFile():
		text = i.hbaRulesByRole + i.hbaRules
		place = cmp.Or(i.Dir, i.Path)
	case strings.Contains(text, "overwritten by Patroni"):
		place = "Patroni's dynamic configuration (which you can edit once etcd serves)"
	default:
		place = i.HBAFile()
	}
	for _, fields := range hbaRule.FindAllStringSubmatch(text, -1) {
		if network, isValid := parseNetwork(fields[3], fields[4]); isValid {
			rules = append(rules, HBARule{Database: fields[1], User: fields[2], Network: network})
		}
	}
	return rules, place
}

// VIPNetwork returns the virtual IP in a file of vip-manager, with the length of its network.
func VIPNetwork(file []byte) (network netip.Prefix, isValid bool) {
	values := patroniSettings{}
	_ = values.mergeFile(file) // an invalid file has no address
	return parseNetwork(values["ip"], cmp.Or(values["netmask"], values["mask"]))
}

// parseNetwork accepts a mask as a length or as an address, or an address that ends with its length.
func parseNetwork(address, mask string) (network netip.Prefix, isValid bool) {
	if dotted := net.ParseIP(mask).To4(); dotted != nil {
		length, _ := net.IPMask(dotted).Size()
		mask = strconv.Itoa(length)
	}
	if mask != "" {
		address += "/" + mask
	}
	network, err := netip.ParsePrefix(address)
	return network, err == nil
}
