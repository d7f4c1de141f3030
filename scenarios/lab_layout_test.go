package scenarios

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/internal/layout"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

func TestLayoutInventories(t *testing.T) {
	for _, l := range layout.All() {
		require.NoError(t, typed("lab:up -layout="+l.Name))
		lab, err := NewLabLayout(l.Name)
		require.NoError(t, err)
		hosts, err := labHosts(RigSpec{Inventory: lab.Inventory, Group: l.Group, layout: l})
		require.NoError(t, err)
		require.Equal(t, []string{host10, host11, host12}, hosts, l.Name)
	}
	_, err := NewLabLayout("debian", "fd00::1")
	require.ErrorContains(t, err, "needs IPv4 addresses")
}

func TestCommandsNameHostsAsTheInventoryDoes(t *testing.T) {
	c, err := layoutRecord{Name: "kubespray", Members: []string{host10, host11, host12}, Spares: []string{host13}}.cluster()
	require.NoError(t, err)
	r := &Rig{layout: c}
	byAddress := []string{"migrate", host12 + "," + host13 + ",10.10.10.100", "-waive=survivors:" + host10}
	byName := []string{"migrate", "node3,node4,10.10.10.100", "-waive=survivors:node1"}
	require.Equal(t, byName, withHosts(byAddress, r.listedAs))
	require.Equal(t, byAddress, withHosts(byName, r.address))
}

// The stories have an executor without a rig.
func TestMembersAreFollowedWithoutARig(t *testing.T) {
	s := &executor{evidence: evidence{intended: []string{host10, host12}}}
	s.follow(invocationResult{args: []string{"removeMember", host12}}, nil)
	require.Equal(t, []string{host10}, s.intended)
}

func TestTwinListsAliasesByAddress(t *testing.T) {
	kubespray, err := layoutRecord{Name: "kubespray", Members: []string{host10, host11, host12}, Spares: []string{host13, host14}}.cluster()
	require.NoError(t, err)
	content, err := kubespray.Inventory()
	require.NoError(t, err)
	twin, err := newRehearsal(RehearseSpec{Inventory: content, Group: "etcd", Members: []string{"node1", "node2", "node3"}, Args: []string{"addMember", "node4"}})
	require.NoError(t, err)
	require.Equal(t, []string{"addMember", host13}, twin.args)
	hosts, err := labHosts(RigSpec{Inventory: twin.founding, Group: "etcd", Spares: twin.spares})
	require.NoError(t, err)
	require.Equal(t, []string{host10, host11, host12, host13}, hosts)
}

func TestLikeSiblingsFindsDifferences(t *testing.T) {
	SkipIfShort(t)
	t.Parallel()
	ctx := t.Context()
	c, err := StartCluster(ctx, SuiteSpec{PlaySpec: playSpec(t), Report: t.Output()}, Start{Layout: "hard-way"})
	require.NoError(t, err)
	defer func() { require.NoError(t, c.Close(context.WithoutCancel(ctx))) }()
	require.NoError(t, likeSiblings(ctx, &c.executor.evidence))

	rig, name := c.executor.rig, c.Members()[1]
	h := rig.backend.Host(name)
	require.NoError(t, rewrite(ctx, h, config.UnitPath, func(unit []byte) ([]byte, error) {
		return []byte(strings.Replace(string(unit), ",https://127.0.0.1:2379", "", 1)), nil
	}))
	require.NoError(t, rewrite(ctx, h, rig.paths(name).Cert, func([]byte) ([]byte, error) { return rig.pki().LoadCert() }))
	require.NoError(t, h.Do(ctx, host.RemoveFile{Path: "/usr/local/bin/etcdctl"}))
	require.NoError(t, h.Do(ctx, host.MakeDir{Path: rig.dataDir(name), Mode: 0o755}))
	err = likeSiblings(ctx, &c.executor.evidence)
	for _, want := range []string{
		"unexpected: /etc/systemd/system/etcd.service has --listen-client-urls=https://ADDRESS:2379;",
		"missing: the certificate names kubernetes.default",
		"unexpected: the certificate names fewer members than before",
		"missing: /usr/local/bin/etcdctl has version",
		"unexpected: /var/lib/etcd is root:root 755",
	} {
		require.ErrorContains(t, err, want)
	}
	require.Contains(t, c.executor.model, "etcd uses /var/lib/etcd/member/wal")
}
