package observe_test

import (
	"bytes"
	"context"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A reuse is an Observer that has seen a whole cluster, and the scope of its next observation.
type reuse struct {
	*fake.Rig
	site    *observe.Observer
	machine *fake.Machine // of the first member
	scope   view.Scope
	last    view.View
}

func (r *reuse) observe(scope view.Scope) view.View {
	time.Sleep(time.Second) // of the fake clock
	v, err := r.site.Observe(r.T.Context(), scope)
	require.NoError(r.T, err)
	r.last = v
	return v
}

func (r *reuse) hostIn(v view.View) view.HostView { return v.HostOrZero(r.machine.Name) }

// inCluster runs a test on a cluster of one member.
func inCluster(t *testing.T, test func(*fake.Rig)) {
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.UpWith()
		test(g)
	})
}

// invalidations checks that a fact is reused in a scope. Each row then ends that with one event, on a copy
// of the cluster. isNew observes r.scope, and reports whether the fact was read again.
func invalidations(original *fake.Rig, scope view.Scope, isNew func(*reuse) bool) func(string, func(*reuse)) {
	return func(name string, event func(*reuse)) {
		g := original.Clone(fake.TempDir(original.T))
		r := &reuse{Rig: g, site: g.AsRoot().Site, machine: g.World.Machine(fake.Hosts[0]), scope: scope}
		r.observe(view.Scope{AllHosts: true})
		r.observe(scope)
		require.False(g.T, isNew(r), "before: %s", name)
		event(r)
		require.True(g.T, isNew(r), name)
	}
}

func inspectsHost(r *reuse) bool {
	before := r.hostIn(r.last).Taken
	return r.hostIn(r.observe(r.scope)).Taken.After(before)
}

func ofEveryHost(r *reuse) { r.scope.AllHosts = true }
func reboots(r *reuse)     { r.machine.Boot++ }

func wasUnreachable(r *reuse) {
	r.machine.Reach = false
	r.observe(view.Scope{AllHosts: true})
	r.machine.Reach = true
}

func TestReuseOfAHost(t *testing.T) {
	inCluster(t, func(g *fake.Rig) {
		name := fake.Hosts[0]
		row := invalidations(g, view.Scope{}, inspectsHost)
		row("the scope names the host", func(r *reuse) { r.scope.OtherHosts = []string{name} })
		row("the inventory gives it other paths", func(r *reuse) { r.Ask("etcd_wal_dir: /ssd/etcd") })

		row = invalidations(g, view.Scope{AllHosts: true, PeerPorts: true, Subjects: fake.Hosts[1:2], OnlyMissing: true}, inspectsHost)
		row("the question differs", func(r *reuse) { r.scope.RaftLogs = true })
		row("the host was unreachable", wasUnreachable)
		row("one of its connections timed out", func(r *reuse) {
			r.machine.Unresponsive = map[string]bool{fake.Hosts[1] + ":2380": true}
			whole := r.scope
			whole.OnlyMissing = false
			r.observe(whole)
		})

		row = invalidations(g, view.Scope{Host: name, HostPart: &view.HostPart{Files: []string{config.ConfPath}}}, inspectsHost)
		row("a reboot", reboots)
		row("the host was unreachable", wasUnreachable)
		row("the part was never read", func(r *reuse) { r.scope.HostPart = &view.HostPart{Files: []string{"/etc/new"}} })
		row("a file now names another", func(r *reuse) { r.ReplaceInConf(name, config.CAPath, "/etc/new.crt") })
	})
}

func TestGlimpseReadsOnlyItsPart(t *testing.T) {
	inCluster(t, func(g *fake.Rig) {
		readsCA := func(r *reuse) bool {
			r.machine.Files[config.CAPath].Content = []byte("another")
			return string(r.hostIn(r.observe(r.scope)).Facts.Files[config.CAPath].Content) == "another"
		}
		row := invalidations(g, view.Scope{Host: fake.Hosts[0], HostPart: &view.HostPart{Unit: true}}, readsCA)
		row("an action changes that file", func(r *reuse) {
			r.scope.HostPart = observe.PartOfAction(plan.Install{File: view.CACert}, config.Layout{})
		})
	})
}

func TestReuseOfStableFacts(t *testing.T) {
	inCluster(t, func(g *fake.Rig) {
		ofHost := view.Scope{Host: fake.Hosts[0]}
		row := invalidations(g, ofHost, func(r *reuse) bool {
			r.machine.Lay(config.PatroniPath, "root", "root", 0o644, "scope: pg\n")
			return r.hostIn(r.observe(r.scope)).HasPostgres()
		})
		row("an observation of every host and client", ofEveryHost)

		row = invalidations(g, view.Scope{AllHosts: true, Subjects: fake.Hosts[1:2]}, func(r *reuse) bool {
			const port = ":2380"
			r.machine.Unresponsive = nil
			r.observe(fact.Add(r.scope, fact.PeerLinks))
			r.machine.Unresponsive = map[string]bool{fake.Hosts[1] + port: true}
			result, isKnown := r.hostIn(r.observe(r.scope)).Facts.Dials[fake.Hosts[1]+port]
			require.True(r.T, isKnown)
			return view.HostFailedWith(result, view.FailedNoAnswer)
		})
		row("the scope asks for the fact", func(r *reuse) { fact.PeerLinks(&r.scope) })
	})
}

func TestReuseOfTheMembers(t *testing.T) {
	inCluster(t, func(g *fake.Rig) {
		row := invalidations(g, view.Scope{KeepsMembers: true}, func(r *reuse) bool {
			before := r.last.Revision()
			r.Revisions(before + 1)
			return r.observe(r.scope).Revision() != before
		})
		row("a step reads the members", func(r *reuse) { fact.MembersAgain(&r.scope) })
		row("a host has other paths than expected", func(r *reuse) { r.Ask("etcd_wal_dir: /ssd/etcd") })

		row = invalidations(g, view.Scope{}, func(r *reuse) bool {
			before := r.observe(view.Scope{StoredMembers: true}).Looks[0].Stored
			require.NotNil(r.T, before)
			return r.observe(r.scope).Looks[0].Stored != before
		})
		row("the scope asks for the fact", func(r *reuse) { r.scope.StoredMembers = true })

		row = invalidations(g, view.Scope{}, func(r *reuse) bool {
			r.Etcd().Auth = true
			isEnabled, _ := r.observe(r.scope).AuthEnabled()
			return isEnabled
		})
		row("an observation of every host", ofEveryHost)
	})
}

func TestReuseOfTheAdminHost(t *testing.T) {
	inCluster(t, func(g *fake.Rig) {
		row := invalidations(g, view.Scope{}, func(r *reuse) bool {
			require.NoError(r.T, os.RemoveAll(r.site.State))
			return r.observe(r.scope).Admin.ClusterID == 0
		})
		row("an observation of every host", ofEveryHost)
		row("an action of the run", func(r *reuse) { r.site.InvalidateAdminState() })

		var surveyed *view.CopySurvey
		row = invalidations(g, view.Scope{AllHosts: true}, func(r *reuse) bool {
			if surveyed == nil {
				surveyed = r.site.SurveyCopies(r.T.Context(), r.last).Survey
			}
			return r.observe(r.scope).Survey != surveyed
		})
		row("the next plan", func(r *reuse) { r.site.ForgetSurvey() })
	})
}

// A droppingHost loses its connection during the first download.
type droppingHost struct {
	host.Host
	hasDropped bool
}

func (h *droppingHost) Fetch(ctx context.Context, file string, w io.Writer) error {
	if !h.hasDropped {
		h.hasDropped = true
		return host.ErrUnreachable
	}
	return h.Host.Fetch(ctx, file, w)
}

func TestReuseOfARaftLog(t *testing.T) {
	inCluster(t, func(g *fake.Rig) {
		row := invalidations(g, view.Scope{AllHosts: true, RaftLogs: true}, func(r *reuse) bool {
			before := r.hostIn(r.last).Log
			return r.hostIn(r.observe(r.scope)).Log != before
		})
		row("a write in the data directory",
			func(r *reuse) { r.PutFile(r.machine.Name, "/data/etcd/member/wal/0.tmp", "new") })
		row("the connection broke while it was read", func(r *reuse) {
			r.site = r.Operator().Site
			connect := r.site.Hosts
			r.site.Hosts = func(spec inventory.Host) (host.Host, error) {
				h, err := connect(spec)
				return &droppingHost{Host: h}, err
			}
			require.NotEmpty(r.T, r.hostIn(r.observe(r.scope)).LogProblem)
		})
	})
}

func TestEachInvalidationHasATest(t *testing.T) {
	page, err := os.ReadFile("../../docs/development/reuse.md")
	require.NoError(t, err)
	rows := regexp.MustCompile("\\| ([^|]+) \\| `(\\S+)` \\|\n").FindAllStringSubmatch(string(page), -1)
	require.Len(t, rows, strings.Count(string(page), "\n| ")-1, "each row but the header names a file")
	for _, row := range rows {
		tests, err := os.ReadFile("../" + row[2])
		require.NoError(t, err)
		for event := range strings.SplitSeq(row[1], "; ") {
			require.True(t, bytes.Contains(tests, []byte(strconv.Quote(event))), "%s has no case %q", row[2], event)
		}
	}
}

func TestEachInspectionReadsTheVersionOfEtcd(t *testing.T) {
	inCluster(t, func(g *fake.Rig) {
		site, ofHost := g.Operator().Site, view.Scope{Host: fake.Hosts[0]}
		for _, installed := range []string{"3.7.8", "3.7.9"} {
			g.World.Machine(ofHost.Host).Is(installed)
			v, err := site.Observe(g.T.Context(), ofHost)
			require.NoError(g.T, err)
			require.Equal(g.T, installed, v.HostOrZero(ofHost.Host).Facts.Etcd.Version)
		}
	})
}
