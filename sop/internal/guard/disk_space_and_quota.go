package guard

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// NoAlarm requires that no member reports an alarm.
func NoAlarm() plan.Safeguard {
	return plan.Check(safeguard.NoAlarm, func(v view.View) error {
		if a := v.Alarms(); len(a) > 0 {
			return &plan.Refusal{Found: "alarm raised: " + strings.Join(a, ", "), Needed: "no alarm",
				Hint: advice.Say("for NOSPACE, run %s, then %s, then %s; for CORRUPT, "+
					"first find the corrupt member: %s",
					advice.Run(advice.TargetCompact), advice.Run(advice.TargetDefrag),
					advice.Run(advice.TargetAlarmDisarm), advice.Status())}
		}
		return nil
	})
}

// IsNearQuota reports whether a backend is above 80% of its quota, if the quota is known.
func IsNearQuota(size, quota int64) bool { return quota > 0 && float64(size) > 0.8*float64(quota) }

// QuotaHasHeadroom requires that no backend is above 80% of its quota.
func QuotaHasHeadroom() plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.QuotaHeadroom, func(v view.View) error {
		var all plan.RefusalList
		var hidden error
		for _, l := range v.Looks {
			quota := l.Quota
			if quota == 0 && l.Answers() {
				quota = QuotaOf(v, l.Host)
				if why := view.CheckReadableOn(v, l.Host, v.LayoutOn(l.Host).Conf); why != nil {
					hidden = why
				}
			}
			if l.Answers() && IsNearQuota(l.DBSize, quota) {
				all = append(all, &plan.Refusal{
					Host:   l.Host,
					Found:  fmt.Sprintf("the database uses %d bytes of its quota of %d", l.DBSize, quota),
					Needed: "at most 80% of the quota in use",
					Hint: advice.Say("free space first: %s, then %s",
						advice.Compact(), advice.Run(advice.TargetDefrag)),
				})
			}
		}
		return all.OrElse(hidden)
	}))
}

// QuotaOf is the quota in a member's effective configuration; zero if that is unknown.
func QuotaOf(v view.View, name string) int64 {
	c, err := v.SettingsOn(name)
	if err != nil {
		return 0
	}
	return plan.QuotaIn(c.Values)
}

// WALPreallocation is the space that etcd allocates for its WAL before it writes the first entry: one
// segment, and the next one preallocated (server/storage/wal, SegmentSizeBytes).
const WALPreallocation = 2 * 64 * 1000 * 1000

// DiskHasSpace requires that the new member's host has space for twice the database size, and
// for the WAL.
func DiskHasSpace(name string) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.Disk, OnHost(name, func(v view.View, facts host.Facts) error {
		var most int64
		for _, l := range v.Looks {
			most = max(most, l.DBSize)
		}
		spec := v.Spec(name)
		room := map[string]int64{spec.DataDir: most}
		if _, listed := v.At(name); !listed || len(view.WALHead(facts, spec)) == 0 { // otherwise it has begun to receive the database
			room[spec.DataDir] += most
			room[WALParentDir(spec)] += WALPreallocation
		}
		return CheckFreeSpace(v, name, room, ", and the database size is "+
			textfmt.Bytes(most), "twice the database size, and two WAL segments")
	})))
}

// CheckFreeSpace refuses if a data directory's disk has less free space than room specifies. In the
// refusal, told explains what the space is needed for.
func CheckFreeSpace(v view.View, name string, room map[string]int64, found, told string) error {
	facts, err := view.HostFacts(v, name)
	if err != nil {
		return err
	}
	for _, path := range view.DataDirs(v.Spec(name)) {
		d := facts.Dirs[path]
		if d.FreeBytes == 0 && view.IsPermissionProblem(d.Problem) {
			return &view.Hidden{Host: name, Path: path}
		}
		if d.FreeBytes < room[path] {
			return &plan.Refusal{
				Host:   name,
				Found:  fmt.Sprintf("%s are free for %s%s", textfmt.Bytes(d.FreeBytes), path, found),
				Needed: textfmt.Bytes(room[path]) + ": " + told,
				Hint:   advice.Say("free disk space on the host, or move the directory to a larger disk"),
			}
		}
	}
	return nil
}

// QuotaFits requires that the new member's quota is not smaller than the members' quotas or
// their databases. A smaller quota raises NOSPACE for the whole cluster.
func QuotaFits(name string) plan.Safeguard {
	return plan.Check(safeguard.Quota, func(v view.View) error {
		asked, said := explicitQuota(v.Spec(name))
		var hidden error
		would := plan.QuotaIn(plan.JoiningSettings(v, name).Values)
		for _, m := range v.LivingVoters() {
			l, h := v.LookOf(m.ID), v.HostOf(m)
			quota := l.Quota
			if quota == 0 {
				quota = QuotaOf(v, h)
			}
			if why := view.CheckReadableOn(v, h, v.LayoutOn(h).Conf); why != nil {
				hidden = why // the new member's quota is then unknown too
				if !said {
					continue
				}
			}
			switch {
			case said && sizeLimit(quota) > sizeLimit(asked):
				return &plan.Refusal{
					Host: name,
					Found: fmt.Sprintf("the inventory gives the new member a quota of %d bytes, "+
						"but the member on %s has %d",
						asked, h, quota),
					Needed: "a quota at least as large as that of the existing members",
					Hint: advice.Say("correct etcd_quota_backend_bytes; " +
						"a smaller quota raises NOSPACE for the whole cluster"),
				}
			case sizeLimit(quota) > sizeLimit(would) || l.DBSize > sizeLimit(would):
				return &plan.Refusal{
					Host: name,
					Found: fmt.Sprintf("the new member would get a quota of %d bytes; "+
						"the member on %s has a quota of %d and a database of %d bytes", would, h, quota, l.DBSize),
					Needed: "a quota at least as large as that of the existing members",
					Hint: advice.Say("set etcd_quota_backend_bytes in the inventory; " +
						"no readable etcd.conf of a member sets a larger quota"),
				}
			}
		}
		return hidden
	})
}

// sizeLimit returns the database size that a quota allows. etcd takes a negative quota as none.
func sizeLimit(quota int64) int64 {
	if quota < 0 {
		return math.MaxInt64
	}
	return quota
}

func explicitQuota(h inventory.Host) (int64, bool) {
	switch n := h.Vars[varname.QuotaBackendBytes].(type) {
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

const (
	// CopyBytesPerSecond is the expected rate at which a new member receives the database, in bytes per
	// second: half the capacity of a 1 Gbit/s link.
	CopyBytesPerSecond = 60 << 20
	// TimePerNewMember is the expected time of the other steps that add a member, over SSH.
	TimePerNewMember = 8 * time.Second
	// TimePerRemoval is the expected time of the steps that remove a member, over SSH.
	TimePerRemoval = 6 * time.Second
)

// EstimateCopy returns the size of the largest database, and the time that a new member is expected
// to need to receive it.
func EstimateCopy(v view.View) (size int64, took time.Duration) {
	for _, l := range v.Looks {
		size = max(size, l.DBSize)
	}
	return size, time.Duration(float64(size) / CopyBytesPerSecond * float64(time.Second))
}
