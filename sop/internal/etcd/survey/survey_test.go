package survey

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

func peerURL(n int) string { return fmt.Sprintf("http://10.0.0.%d:12380", n) }

// running is host n, with a unit and ports of its own and some peers in initial-cluster.
func running(n int, peers ...int) host.Facts {
	var initial []string
	for _, p := range append(peers, n) {
		initial = append(initial, fmt.Sprintf("m%d=%s", p, peerURL(p)))
	}
	line := fmt.Sprintf("/opt/etcd --name=m%d --advertise-client-urls=http://10.0.0.%[1]d:12379 --initial-advertise-peer-urls=%s --initial-cluster=%s",
		n, peerURL(n), strings.Join(initial, ","))
	const file = "/etc/systemd/system/dcs.service"
	return host.Facts{
		Units:     map[string]host.Unit{"dcs.service": {Load: "loaded", Active: "active", PID: 7, Path: file, Args: strings.Fields(line)}},
		Files:     map[string]host.File{file: {Exists: true, Content: []byte("[Service]\nExecStart=" + line + "\n")}},
		Processes: map[string][]host.Process{"etcd": {{PID: 7, Unit: "dcs.service", Args: strings.Fields(line)}}},
		Callers:   map[int][]string{12380: {"10.0.0.2:4000", "10.0.0.9:4000"}},
	}
}

func surveyOf(list ...member.Listed) Survey {
	hosts := map[string]host.Facts{"gate": running(1, 2, 3), "10.0.0.2": running(2, 1, 4), "10.0.0.3": {}}
	return Survey{
		Look: func(_ context.Context, addr string, _ host.Question) (host.Facts, error) {
			if facts, ok := hosts[addr]; ok {
				return facts, nil
			}
			return host.Facts{}, host.ErrUnreachable
		},
		List: func(context.Context, string) ([]member.Listed, error) {
			if list == nil {
				return nil, errors.New("no answer")
			}
			return list, nil
		},
		Locate: func(_ context.Context, name string, _ []byte) string { return name },
	}
}

// described reads the inventory back.
func described(t *testing.T, c *Cluster) (all []string) {
	t.Helper()
	inv, err := inventory.Parse("etcd.yml", []byte(c.Inventory(map[string]string{"ansible_user": "{{ no }}"})))
	require.NoError(t, err)
	g, err := inv.Group("etcd")
	require.NoError(t, err)
	for _, h := range g.Hosts {
		require.Equal(t, []any{"{{ no }}", 12379}, []any{h.SSHUser, h.ClientPort})
		all = append(all, fmt.Sprint(h.Addr, " ", g.MemberName(h), " ", g.PeerURL(h)))
	}
	return all
}

func TestInitialClusterIsFollowedAndChecked(t *testing.T) {
	c, err := surveyOf().From(t.Context(), "gate")
	require.NoError(t, err)
	require.Equal(t, []string{"gate m1 " + peerURL(1), "10.0.0.2 m2 " + peerURL(2), "10.0.0.4 m4 " + peerURL(4)}, described(t, c))
	require.Len(t, c.Warnings, 4)
	for i, want := range []string{"10.0.0.3 is in initial-cluster, and is left out", "may be out of date", "10.0.0.9 is connected", "10.0.0.4 was not inspected"} {
		require.Contains(t, c.Warnings[i], want)
	}
}

func TestMemberListWins(t *testing.T) {
	c, err := surveyOf(member.Listed{Name: "dcs-7", PeerURLs: []string{"http://[fd00::7]:2380"}},
		member.Listed{Name: "dcs-2", PeerURLs: []string{peerURL(2)}}).From(t.Context(), "gate")
	require.NoError(t, err)
	require.Equal(t, []string{"10.0.0.2 dcs-2 " + peerURL(2), "fd00::7 dcs-7 http://[fd00::7]:2380"}, described(t, c))
	require.Contains(t, c.Inventory(nil), "etcd_seq: 7")
	require.Contains(t, c.Warnings[0], "gate is left out")
}

func TestNoInventory(t *testing.T) {
	_, err := surveyOf().From(t.Context(), "10.0.0.3")
	require.ErrorIs(t, err, errNoMember)
	_, err = surveyOf(member.Listed{PeerURLs: []string{peerURL(1)}}, member.Listed{PeerURLs: []string{"http://10.0.0.1:22380"}}).From(t.Context(), "gate")
	require.ErrorContains(t, err, "one member per host")
}

func TestHostWithTheDefaultPeerURLIsNotCalledLeftOut(t *testing.T) {
	c, err := surveyOf(member.Listed{Name: "m1", PeerURLs: []string{"http://localhost:2380"}}).From(t.Context(), "gate")
	require.NoError(t, err)
	require.NotContains(t, strings.Join(c.Warnings, "\n"), "left out")
}

func TestPatronisOnTheMembersHostsGetADatabaseGroup(t *testing.T) {
	c, err := surveyOf().From(t.Context(), "gate")
	require.NoError(t, err)
	c.Hosts[0].HasPatroni = true

	inv, err := inventory.Parse("etcd.yml", []byte(c.Inventory(nil)))
	require.NoError(t, err)
	g, err := inv.Group("etcd")
	require.NoError(t, err)
	require.Len(t, g.Postgres, 1)
	require.Equal(t, "10.0.0.1", g.Postgres[0].Host)
	require.False(t, inv.IsOnlyDatabaseGroup("etcd", "10.0.0.1"))

	report, err := inv.Report("etcd")
	require.NoError(t, err)
	require.Contains(t, report.Text(), "clients: 1, of which 1 on the members' hosts")
}
