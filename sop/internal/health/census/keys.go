package census

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/view"
)

// withKeys gives each instance its member key, and adds a row for each key that is left.
func withKeys(v view.View, rows []Instance) []Instance {
	left := advertisedURLs(v)
	for n, r := range rows {
		rows[n].Key = keyCell(v, r, rows)
		if rows[n].Key.IsPresent() || left[r.keyName()] == "" {
			delete(left, r.keyName())
		}
	}
	for _, key := range slices.Sorted(maps.Keys(left)) {
		host := view.HostOfURL(left[key])
		if at := slices.IndexFunc(v.Hosts, func(h view.HostView) bool { return isAddressOf(v, h.Name, left[key]) }); at >= 0 {
			host = v.Hosts[at].Name
		}
		unread := unreadHost(v, host)
		rows = append(rows, Instance{
			Host: host, Name: path.Base(key), Key: present(key),
			State: activity.State{Activity: activity.Unknown, Evidence: "only its member key was read"},
			File:  unread, Process: unread, Store: unread, Answer: unread,
		})
	}
	return rows
}

// advertisedURLs returns the URL of the REST API in each member key, by key. It is "" if that cannot be decoded.
func advertisedURLs(v view.View) map[string]string {
	urls := map[string]string{}
	for prefix, keys := range v.ListedKeys.ByPrefix {
		for _, name := range keys.MemberNames() {
			member, _ := keys.Member(name) // the key still gets its row
			urls[prefix+dcs.MembersDir+name] = member.APIURL
		}
	}
	return urls
}

func (r Instance) keyName() string { return r.Config.Prefix + dcs.MembersDir + r.Name }

// keyCell does not go by the name alone: a cloned host, or a cluster on another etcd, can have the same one.
func keyCell(v view.View, r Instance, rows []Instance) Cell {
	listed := v.ListedKeys
	key := r.keyName()
	exists := listed.ByPrefix[r.Config.Prefix].HasMember(r.Name)
	member, invalid := listed.ByPrefix[r.Config.Prefix].Member(r.Name)
	url := member.APIURL
	isWriter := func(o Instance) bool {
		isAdvertised := strings.HasPrefix(view.WithoutScheme(url), o.Config.REST.Connect+"/")
		hasItsAddress := isAdvertised || isAddressOf(v, o.Host, url)
		return o.keyName() == key && hasItsAddress
	}
	switch {
	case r.Config.Prefix == "" || r.Name == "":
		return notRead("its name is not known")
	case !exists && r.Config.Store == "etcd":
		return notRead("it uses the v2 API")
	case !listed.Covers(key):
		return notRead("the keys were not listed")
	case !exists:
		return absent("no " + key)
	case invalid != nil:
		return notRead(invalid.Error())
	case isWriter(r), r.Store.IsPresent() && !slices.ContainsFunc(rows, isWriter):
		return present(key)
	}
	return absent(key + " belongs to " + url)
}
