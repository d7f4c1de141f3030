package rehearse

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/plan"
)

// A change is one thing that a plan does, with the lab's addresses.
type change struct {
	changeKey
	text string // for people, with production's addresses
}

// A changeKey is what must be equal in two changes.
type changeKey struct {
	host           string
	kind           plan.ActKind
	role           plan.StepID // of the file or the unit
	setting, value string
}

// listSetting stands for the members in a list of endpoints or peers.
const listSetting = "members"

// changesOf returns the changes of a step: the action itself, and each value that it sets. A step that
// only waits has none.
func changesOf(s plan.StepRecord, inLab func(string) string) []change {
	if s.ActKind == "" {
		return nil
	}
	where := ""
	if s.Host != "" {
		where = " on " + s.Host
	}
	action := change{changeKey{host: inLab(s.Host), kind: s.ActKind, role: s.ID}, s.Title + where}
	all := []change{action}
	add := func(setting, value, text string) {
		key := action.changeKey
		key.setting = setting
		key.value = value
		all = append(all, change{key, text + where})
	}
	for _, setting := range slices.Sorted(maps.Keys(s.Settings)) {
		value := s.Settings[setting]
		text := fmt.Sprintf("set %s to %s", setting, value)
		if value == "" {
			text = "remove the setting " + setting
		}
		add(setting, comparedValue(setting, inLab(value)), text)
	}
	if len(s.Members) > 0 {
		hosts := strings.Split(inLab(strings.Join(s.Members, " ")), " ")
		slices.Sort(hosts)
		add(listSetting, strings.Join(hosts, " "), "list the members "+strings.Join(s.Members, ", "))
	}
	return all
}

var (
	derivedURLs = regexp.MustCompile(`^(listen|advertise|initial-advertise)-(client|peer)-urls$`)
	hostOfURL   = regexp.MustCompile(`//[^,]*:`)
)

// comparedValue keeps only the schemes and the ports of the URLs that a twin derives from its own address.
func comparedValue(setting, value string) string {
	if !derivedURLs.MatchString(setting) {
		return value
	}
	ports := strings.Split(hostOfURL.ReplaceAllString(value, ""), ",")
	slices.Sort(ports)
	return strings.Join(slices.Compact(ports), ",")
}

// changesWithout returns the changes that some others do not have, each once.
func changesWithout(all, others []change) (rest []change) {
	seen := map[changeKey]bool{}
	for _, c := range others {
		seen[c.changeKey] = true
	}
	for _, c := range all {
		if !seen[c.changeKey] {
			seen[c.changeKey] = true
			rest = append(rest, c)
		}
	}
	return rest
}
