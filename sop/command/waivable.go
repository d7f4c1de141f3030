package command

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Waivable are the safeguards that can be passed over: those that say what
// that would risk.
func Waivable() []string {
	return []string{
		"absent-peers",
		"certificates",
		"client-reaches",
		"clients-reachable",
		"clients-renewed",
		"clients-told",
		"clients-trust",
		"clocks",
		"data-compared",
		"data-quorum",
		"defrag-version",
		"disk",
		"env-credentials",
		"fsync",
		"inventory-agrees",
		"inventory-clients",
		"living-quorum",
		"log-applied",
		"moved-away",
		"no-member",
		"no-proxy",
		"other-clusters",
		"own-data",
		"patroni-knows",
		"patroni-version",
		"postgres-leader",
		"postgres-sound",
		"quota-headroom",
		"references-editable",
		"references-reachable",
		"remembered-cluster",
		"same-settings",
		"settings-known",
		"settings-readable",
		"silent-members",
		"snapshot-checksum",
		"snapshot-cluster",
		"snapshot-room",
		"sound-release",
		"spare",
		"stale-clients",
		"sudo",
		"survivors",
		"unfenced",
		"unit-configuration",
		"unknown-clients",
		"unreachable",
		"versions",
		"vip-manager-version",
		"vip-managers-run",
		"voters-answer",
		"wanted-version",
	}
}

// waivable takes the name of a safeguard, alone or with the one host that it is
// waived for: references-reachable:10.10.10.9.
func waivable(element string) error {
	name, host, forHost := strings.Cut(element, ":")
	if slices.Contains(Waivable(), name) {
		if forHost && host == "" {
			return fmt.Errorf("%s waives for no host", element)
		}
		return nil
	}
	if name == "all" {
		return errors.New("nothing waives all safeguards; name them one by one")
	}
	hint := ""
	if near, ok := nearest(name, Waivable()); ok {
		hint = fmt.Sprintf("; did you mean %s?", near)
	}
	return fmt.Errorf("%s is no safeguard that can be waived%s", name, hint)
}
