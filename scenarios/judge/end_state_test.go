package judge

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/scenarios/judge/changes"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/judge/starvation"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

func TestWaitEndsOnceAViolationIsCertain(t *testing.T) {
	missing := report.Diagnosis{ID: "tls-file-missing", Host: "A", Message: "A cannot read its key"}
	const never = 24 * time.Hour
	for name, c := range map[string]struct {
		healthyAfter, stalled time.Duration
		diagnoses             [][]report.Diagnosis // of the first calls of status
		waits                 time.Duration
		says                  string
	}{
		"a lasting fault":     {never, 0, [][]report.Diagnosis{{missing}, {missing}}, 10 * time.Second, "A cannot read its key [tls-file-missing]"},
		"a fault that passes": {20 * time.Second, 0, [][]report.Diagnosis{{missing}}, 20 * time.Second, ""},
		"no diagnosis":        {never, 0, nil, healthLimit, "after 1m0s, no leader"},
		"a busy machine":      {80 * time.Second, 30 * time.Second, nil, 80 * time.Second, ""},
		"a starved machine":   {never, never, nil, 3 * healthLimit, "inconclusive: after 1m0s, no leader, but the lab was starved of CPU"},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := healthWait{
				meter: starvation.Recorded(check.Stall{At: began, Length: c.stalled}),
				check: func(context.Context) error {
					if time.Since(began) < c.healthyAfter {
						return errors.New("no leader")
					}
					return nil
				},
				diagnose: func(context.Context) (found []report.Diagnosis) {
					if len(c.diagnoses) > 0 {
						found, c.diagnoses = c.diagnoses[0], c.diagnoses[1:]
					}
					return found
				},
			}.run(t.Context())
			require.Equal(t, c.waits, time.Since(began).Round(time.Second), name)
			if c.says == "" {
				require.NoError(t, err, name)
			} else {
				require.ErrorContains(t, err, c.says, name)
			}
		})
	}
}

// In a bootingLab, each host can be reached from a time on. The others answer at once.
type bootingLab struct {
	fake.Lab
	upAt map[string]time.Time
}

func (l bootingLab) Host(name string) host.Host {
	return fake.Lab{Unreachable: time.Now().Before(l.upAt[name])}.Host(name)
}

func TestChecksWaitForAHostThatBoots(t *testing.T) {
	const never = 24 * time.Hour
	for name, c := range map[string]struct {
		host           string
		upAfter, waits time.Duration
	}{
		"sshd starts after etcd":            {"A", 8 * time.Second, 8 * time.Second},
		"sshd does not start":               {"A", never, healthLimit},
		"the host is no member":             {"C", never, 0},
		"it was unreachable in the capture": {"B", never, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			lab := bootingLab{upAt: map[string]time.Time{c.host: began.Add(c.upAfter)}}
			ev := &Evidence{Rig: &rig.Rig{Backend: lab}, Members: []string{"A", "B"}}
			ev.Damage.Unreachable = []string{"B"}
			ev.awaitHosts(t.Context())
			require.Equal(t, c.waits, time.Since(began).Round(time.Second), name)
		})
	}
}

func TestClusterMustAcceptAWrite(t *testing.T) {
	for _, c := range []struct {
		answers map[string]error
		waits   time.Duration
		says    string
	}{
		{map[string]error{"A": context.DeadlineExceeded}, 0, ""},
		{map[string]error{"A": rpctypes.ErrNoSpace}, 0, "the cluster rejects every write: etcdserver: mvcc: database space exceeded"},
		{map[string]error{"B": rpctypes.ErrNoSpace}, 0, "the cluster rejects every write"},
		{map[string]error{"A": rpctypes.ErrTimeout, "B": rpctypes.ErrTimeout}, healthLimit, "no member accepted a write within 1m0s"},
		{map[string]error{"A": rpctypes.ErrPermissionDenied}, 0, "undecided: the lab's client may not write"},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := awaitWrite(t.Context(), nil, []string{"A", "B"}, func(_ context.Context, name string) error { return c.answers[name] })
			require.Equal(t, c.waits, time.Since(began).Round(time.Second))
			if c.says == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, c.says)
			}
		})
	}
}

func TestChangedPeerURLIsNoBrokenMembership(t *testing.T) {
	t.Parallel()
	members := []check.Member{{ID: 1, Name: "a", PeerURLs: []string{"http://A:2480"}}, {ID: 2, Name: "b", PeerURLs: []string{"http://B:2380"}}}
	views := []check.View{{MemberID: 1, Members: members}, {MemberID: 2, Members: members}}
	judge := func(listens bool) error {
		intended := withChangedPeerURLs([]string{"http://A:2380", "http://B:2380"}, views, func(string) bool { return listens })
		return check.MembershipAgrees().Check(t.Context(), check.Evidence{Views: views, Intended: intended})
	}
	require.NoError(t, judge(true))
	require.ErrorIs(t, judge(false), check.ErrViolation, "the member was not moved to its new URL")
}

func TestUnitMustBeWantedByABootTarget(t *testing.T) {
	t.Parallel()
	for dirs, says := range map[string]string{
		"multiuser.target.wants multi-user.target.wants": "",
		"default.target.requires":                        "",
		"":                                               "no target wants etcd.service",
		"multiuser.target.wants":                         "only for multiuser.target, which does not exist",
		"graphical.target.wants":                         "undecided: etcd.service on A is enabled only for graphical.target",
		"patroni.service.wants":                          "undecided: etcd.service on A is enabled only for patroni.service",
	} {
		look := func(_ context.Context, q host.Question) (host.Facts, error) {
			facts := host.Facts{Globs: map[string][]string{}, Units: map[string]host.Unit{
				"etcd.service": {Enabled: "enabled"}, "graphical.target": {Load: "loaded"},
				"multiuser.target": {Load: "not-found"}, "patroni.service": {Load: "not-found"},
			}}
			for _, glob := range q.Globs {
				for _, dir := range strings.Fields(dirs) {
					link := "/etc/systemd/system/" + dir + "/etcd.service"
					if matches, _ := path.Match(glob, link); matches {
						facts.Globs[glob] = append(facts.Globs[glob], link)
					}
				}
			}
			return facts, nil
		}
		setting, err := readBootSetting(t.Context(), "A", "etcd.service", look)
		require.NoError(t, err)
		err = rules.StartsAtBoot(setting)
		require.Equal(t, says == "", err == nil, dirs)
		require.Contains(t, fmt.Sprint(err), says, dirs)
	}
}

func TestScheduledJobMakesTheVerdictUnknown(t *testing.T) {
	t.Parallel()
	type sums = map[string]string
	state := func(s sums) *leasedState { return &leasedState{jobs: map[string]sums{"A": s}} }
	for name, c := range map[string]struct {
		after    sums
		declared []changes.Kind
		want     result.Verdict
	}{
		"unchanged": {sums{"/etc/crontab": "1"}, nil, result.Pass},
		"removed":   {nil, nil, result.Pass},
		"changed":   {sums{"/etc/crontab": "2"}, nil, result.Unknown},
		"new":       {sums{"/etc/cron.daily/clean": "1"}, nil, result.Unknown},
		"declared":  {sums{"/etc/cron.daily/clean": "1"}, []changes.Kind{changes.Jobs}, result.Pass},
	} {
		ev := Evidence{Summary: &result.Summary{Verdict: result.Pass}}
		ev.Changes = changeTracker{Intended: changes.Intended{Kinds: c.declared}, before: state(sums{"/etc/crontab": "1"}), after: state(c.after)}
		ev.CheckJobs()
		require.Equal(t, c.want, ev.Summary.Verdict, name)
	}
}
