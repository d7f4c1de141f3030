package sop

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/inventory"
)

// noAlarm requires that no member reports an alarm.
func noAlarm() Safeguard {
	return Safeguard{Name: "no-alarm", Show: "etcdctl alarm list",
		Holds: func(v View) error {
			if a := v.Alarms(); len(a) > 0 {
				return &Refusal{Found: "alarm raised: " + strings.Join(a, ", "), Needed: "no alarm",
					Hint: "for NOSPACE, run compact, then defrag, then alarm:disarm; for CORRUPT, first find the corrupt member: status"}
			}
			return nil
		}}
}

// crowded reports whether a backend is above 80% of its quota, if the quota is known.
func crowded(size, quota int64) bool { return quota > 0 && float64(size) > 0.8*float64(quota) }

// quotaHeadroom requires that no backend is above 80% of its quota.
func quotaHeadroom() Safeguard {
	return waivable(Safeguard{Name: "quota-headroom", Show: "etcdctl endpoint status --cluster -w table",
		Holds: func(v View) error {
			var all refusals
			var hidden error
			for _, l := range v.Looks {
				quota := l.Quota
				if quota == 0 && l.Answers() {
					quota = v.quotaOf(l.Host)
					if why := v.hiddenOn(l.Host, v.layout(l.Host).Conf); why != nil {
						hidden = why
					}
				}
				if l.Answers() && crowded(l.DBSize, quota) {
					all = append(all, &Refusal{Host: l.Host, Found: fmt.Sprintf("the database uses %d bytes of its quota of %d", l.DBSize, quota), Needed: "at most 80% of the quota in use",
						Hint: "free space first: compact -keep=N, then defrag"})
				}
			}
			return all.or(hidden)
		}})
}

// hiddenOn returns an error if any of the paths on a host could not be read for lack of
// permission.
func (v View) hiddenOn(name string, paths ...string) error {
	h, ok := v.Host(name)
	if !ok || !h.Reachable() {
		return nil
	}
	return hiddenIn(name, h.Facts, paths...)
}

// quotaOf is the quota in a member's effective configuration; zero if that is unknown.
func (v View) quotaOf(name string) int64 {
	c, err := v.settingsOn(name)
	if err != nil {
		return 0
	}
	return quotaIn(c.Values)
}

// walRoom is the space that etcd allocates for its WAL before it writes the first entry: one
// segment, and the next one preallocated (server/storage/wal, SegmentSizeBytes).
const walRoom = 2 * 64 * 1000 * 1000

// roomOnDisk requires that the new member's host has space for twice the database size, and
// for the WAL.
func roomOnDisk(name string) Safeguard {
	return waivable(Safeguard{Name: "disk", Show: "df -h DATA",
		Holds: func(v View) error {
			facts, err := v.facts(name)
			if err != nil {
				return err
			}
			var most int64
			for _, l := range v.Looks {
				most = max(most, l.DBSize)
			}
			spec := v.Spec(name)
			room := map[string]int64{spec.DataDir: most}
			if _, listed := v.At(name); !listed || len(logOf(facts, spec)) == 0 { // otherwise it has begun to receive the database
				room[spec.DataDir] += most
				room[logHome(spec)] += walRoom
			}
			return v.hasRoom(name, room, ", and the database size is "+Bytes(most), "twice the database size, and two WAL segments")
		}})
}

// hasRoom refuses if a data directory's disk has less free space than room specifies. In the
// refusal, told explains what the space is needed for.
func (v View) hasRoom(name string, room map[string]int64, found, told string) error {
	facts, err := v.facts(name)
	if err != nil {
		return err
	}
	for _, path := range dataDirs(v.Spec(name)) {
		d := facts.Dirs[path]
		if d.FreeBytes == 0 && lacksRights(d.Problem) {
			return &Hidden{Host: name, Path: path}
		}
		if d.FreeBytes < room[path] {
			return &Refusal{Host: name, Found: fmt.Sprintf("%s are free for %s%s", Bytes(d.FreeBytes), path, found),
				Needed: Bytes(room[path]) + ": " + told, Hint: "free disk space on the host, or move the directory to a larger disk"}
		}
	}
	return nil
}

// quotaFits requires that the new member's quota is not smaller than the members' quotas or
// their databases. A smaller quota raises NOSPACE for the whole cluster.
func quotaFits(name string) Safeguard {
	return Safeguard{Name: "quota", Show: "grep quota /etc/etcd/etcd.conf",
		Holds: func(v View) error {
			asked, said := explicitQuota(v.Spec(name))
			var hidden error
			would := quotaIn(v.joiningSettings(name).values)
			for _, m := range v.LivingVoters() {
				l, h := v.LookOf(m.ID), v.HostOf(m)
				quota := l.Quota
				if quota == 0 {
					quota = v.quotaOf(h)
				}
				if why := v.hiddenOn(h, v.layout(h).Conf); why != nil {
					hidden = why // the new member's quota is then unknown too
					if !said {
						continue
					}
				}
				switch {
				case said && quota > asked:
					return &Refusal{Host: name, Found: fmt.Sprintf("the inventory gives the new member a quota of %d bytes, but the member on %s has %d", asked, h, quota),
						Needed: "a quota at least as large as that of the existing members", Hint: "correct etcd_quota_backend_bytes; a smaller quota raises NOSPACE for the whole cluster"}
				case quota > would || l.DBSize > would:
					return &Refusal{Host: name, Found: fmt.Sprintf("the new member would get a quota of %d bytes; "+
						"the member on %s has a quota of %d and a database of %d bytes", would, h, quota, l.DBSize),
						Needed: "a quota at least as large as that of the existing members", Hint: "set etcd_quota_backend_bytes in the inventory; " +
							"no readable etcd.conf of a member sets a larger quota"}
				}
			}
			return hidden
		}}
}

func explicitQuota(h inventory.Host) (int64, bool) {
	switch n := h.Vars["etcd_quota_backend_bytes"].(type) {
	case int64:
		return n, true
	case int:
		return int64(n), true
	case string:
		i, err := strconv.ParseInt(n, 10, 64)
		return i, err == nil
	}
	return 0, false
}
