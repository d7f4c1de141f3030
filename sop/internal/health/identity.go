package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/view"
)

// A Source says who the member on a host is. A change by hand rarely updates all of them.
type Source string

// The sources. IDs are measured against the member list, and URLs against the inventory.
const (
	InData       Source = "its data"
	InConfig     Source = "its configuration"
	InMemberList Source = "the member list"
	inAnswer     Source = "its answer to the admin host"
	inInventory  Source = "the inventory"
	inRecord     Source = "the admin host's record"
)

// A Property is one part of a member's identity.
type Property string

// The properties.
const (
	ClusterID      Property = "cluster ID"
	MemberID       Property = "member ID"
	PeerURL        Property = "peer URL"
	ClientURL      Property = "client URL"
	initialCluster Property = "initial-cluster"
)

// A claim is what one source says about one property. An empty value is unknown.
type claim struct {
	source Source
	value  string
	place  string // the setting or the host that has the value, if the source alone does not say that
	wrong  bool
}

// A Comparison is what each source says about one property of the member on a host.
type Comparison struct {
	Property Property
	Host     string
	claims   []claim
}

// Compare collects what the sources say about a property.
func Compare(v view.View, s view.MemberState, p Property) Comparison {
	c := Comparison{Property: p, Host: s.Host}
	switch p {
	case ClusterID:
		c.claims = []claim{{source: InData, value: idText(s.Owner.Cluster), wrong: s.Data == view.DataForeign},
			{source: InMemberList, value: idText(v.ClusterID())}, {source: inRecord, value: idText(v.Admin.ClusterID)}}
	case MemberID:
		c.claims = memberIDClaims(v, s)
	case PeerURL:
		c.claims = peerURLClaims(v, s)
	case ClientURL:
		c.claims = clientURLClaims(v, s)
	case initialCluster:
		c.claims = initialClusterClaims(v, s)
	}
	c.claims = slices.DeleteFunc(c.claims, func(one claim) bool { return one.value == "" })
	return c
}

// Differences returns the comparisons in which the sources disagree.
func Differences(v view.View, s view.MemberState) (all []Comparison) {
	for _, p := range []Property{ClusterID, MemberID, PeerURL, ClientURL, initialCluster} {
		c := Compare(v, s, p)
		if slices.ContainsFunc(c.claims, func(one claim) bool { return one.value != c.claims[0].value }) {
			all = append(all, c)
		}
	}
	return all
}

// IsWrongIn reports whether any of some sources has to be corrected.
func (c Comparison) IsWrongIn(sources ...Source) bool {
	return slices.ContainsFunc(c.claims, func(one claim) bool { return one.wrong && slices.Contains(sources, one.source) })
}

// ValueIn returns what a source says, or "" if that is not known.
func (c Comparison) ValueIn(source Source) string {
	if i := slices.IndexFunc(c.claims, func(one claim) bool { return one.source == source }); i >= 0 {
		return c.claims[i].value
	}
	return ""
}

// String shows each value with its sources, side by side.
func (c Comparison) String() string {
	var values []string
	places := map[string][]string{}
	for _, one := range c.claims {
		if places[one.value] == nil {
			values = append(values, one.value)
		}
		places[one.value] = append(places[one.value], cmp.Or(one.place, string(one.source)))
	}
	for i, value := range values {
		values[i] = value + " in " + strings.Join(places[value], " and ")
	}
	return fmt.Sprintf("%s of %s: %s", c.Property, c.Host, strings.Join(values, "; "))
}

func idText(id uint64) string {
	if id == 0 {
		return ""
	}
	return view.ID(id)
}

func memberIDClaims(v view.View, s view.MemberState) []claim {
	data, list := claim{source: InData, value: idText(s.Owner.Member)}, claim{source: InMemberList}
	if s.Data == view.DataMissing || s.Data == view.DataRemoved || s.Crash.Kind == view.CrashLostLog {
		data.value, data.wrong = cmp.Or(data.value, "none"), true
	}
	if s.Listed {
		list.value = view.ID(s.Member.ID)
	} else if v.Exists() {
		list.value = "none"
	}
	return []claim{data, list}
}

// DataProblem says why the data on a host is wrong in its cluster ID or member ID.
func DataProblem(v view.View, s view.MemberState) string {
	switch s.Data {
	case view.DataForeign:
		return fmt.Sprintf("%s has data of cluster %s (cluster ID mismatch)", s.Host, view.ID(s.Owner.Cluster))
	case view.DataMissing:
		dirs := strings.Join(view.DataDirs(v.Spec(s.Host)), " or ")
		return fmt.Sprintf("the member on %s has no data in %s", s.Host, dirs)
	case view.DataRemoved:
		return describeOtherMembersData(v, s)
	}
	return "the member on " + s.Host + " has lost raft entries that it had acknowledged"
}

// describeOtherMembersData is for data of this cluster that cannot serve as the member on its host.
func describeOtherMembersData(v view.View, s view.MemberState) string {
	owner := view.ID(s.Owner.Member)
	listHasOwner := s.Member.ID == s.Owner.Member
	switch {
	case listHasOwner && !s.Listed:
		return fmt.Sprintf("%s has data with the ID %s, which the member on %s has too", s.Host, owner, v.HostOf(s.Member))
	case s.Listed && !listHasOwner:
		return fmt.Sprintf("%s has the data of member %s, which is not its member", s.Host, owner)
	}
	return fmt.Sprintf("%s has the data of member %s, which was permanently removed", s.Host, owner)
}

// urlClaim ignores the further URLs of a member that has the wanted one.
func urlClaim(source Source, urls []string, wanted string) claim {
	if slices.Contains(urls, wanted) {
		return claim{source: source, value: wanted}
	}
	return claim{source: source, value: sortedList(urls), wrong: true}
}

func sortedList(items []string) string {
	return strings.Join(slices.Sorted(slices.Values(items)), ", ")
}

// configClaims has a claim for each setting that does not fit a wanted URL, or else the advertised URL.
func configClaims(v view.View, name string, p Property, advertised, wanted string) (all []claim) {
	for _, c := range view.URLChanges(v, name) {
		if c.Peer == (p == PeerURL) {
			place := c.Key + " of " + SettingFile(v, name, c.Key)
			all = append(all, claim{source: InConfig, value: c.Old, place: place, wrong: true})
		}
	}
	if len(all) > 0 {
		return all
	}
	fitting := urlClaim(InConfig, strings.Split(advertised, ","), wanted)
	fitting.wrong = false // it may be another name or address of the host
	return []claim{fitting}
}

// SettingFile returns where a member's setting is, or would be.
func SettingFile(v view.View, name, key string) string {
	in := view.InstallationOn(v, name)
	return cmp.Or(in.Next.Sources[key], in.Conf)
}

func peerURLClaims(v view.View, s view.MemberState) []claim {
	conf, _ := view.InstallationOn(v, s.Host).Configured() // one that cannot be read claims nothing
	wanted := v.PeerURL(s.Host)
	all := append([]claim{urlClaim(InData, storedPeerURLs(v, s), wanted)}, configClaims(v, s.Host, PeerURL, conf.PeerURL, wanted)...)
	if s.Listed {
		all = append(all, urlClaim(InMemberList, s.Member.PeerURLs, wanted))
	}
	return append(all, claim{source: inInventory, value: wanted})
}

// storedPeerURLs returns the member's own peer URLs in the member list that its data has.
func storedPeerURLs(v view.View, s view.MemberState) []string {
	if s.Report.Answers() {
		own, _ := view.MemberByID(s.Report.Members, s.Report.MemberID)
		return own.PeerURLs
	}
	c, _ := view.CopyOn(v, s.Host)
	return c.OwnPeerURLs
}

func clientURLClaims(v view.View, s view.MemberState) []claim {
	wanted := v.ClientURL(s.Host)
	conf, _ := view.InstallationOn(v, s.Host).Configured()
	all := configClaims(v, s.Host, ClientURL, conf.ClientURL, wanted)
	if s.Report.FailedWith(view.FailedPlainHTTP) {
		all = append(all, claim{source: inAnswer, value: "http://" + view.WithoutScheme(wanted), wrong: true})
	}
	if s.Listed {
		all = append(all, listedClientURLClaim(v, s))
	}
	return append(all, claim{source: inInventory, value: wanted})
}

func listedClientURLClaim(v view.View, s view.MemberState) claim {
	list := urlClaim(InMemberList, s.Member.ClientURLs, v.ClientURL(s.Host))
	list.wrong = s.HasStaleClientURL(v) || onlyListShowsLoopback(v, s)
	if on := s.VotersMissingClientURL(v); len(on) > 0 {
		list.value, list.place = "none", "the member list on "+strings.Join(on, ", ")
	}
	return list
}

// onlyListShowsLoopback reports whether a running member has published no client URL that another host
// could use, while only root could read the setting that causes this.
func onlyListShowsLoopback(v view.View, s view.MemberState) bool {
	if !s.Alive || !configNeedsRoot(v, s.Host) {
		return false
	}
	isUsable := func(url string) bool { return !view.IsHostLocal(url) || view.IsHostLocal(v.ClientURL(s.Host)) }
	return !slices.ContainsFunc(s.Member.ClientURLs, isUsable)
}

func configNeedsRoot(v view.View, name string) bool {
	return view.CheckReadableOn(v, name, v.LayoutOn(name).Conf) != nil
}

// initialClusterClaims is empty for a member that has joined, because etcd then ignores the setting.
func initialClusterClaims(v view.View, s view.MemberState) []claim {
	if !s.Listed || s.Member.Started() {
		return nil
	}
	conf, _ := view.InstallationOn(v, s.Host).Configured()
	var initial, listed []string
	for _, p := range conf.Initial {
		initial = append(initial, p.URL)
	}
	for _, m := range v.Members {
		listed = append(listed, m.PeerURLs...)
	}
	own := claim{source: InConfig, value: sortedList(initial), place: SettingFile(v, s.Host, string(initialCluster))}
	own.wrong = own.value != sortedList(listed)
	return []claim{own, {source: InMemberList, value: sortedList(listed)}}
}
