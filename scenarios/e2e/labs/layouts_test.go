package labs

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/scenario/mistake"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

func TestLikeSiblingsFindsDifferences(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	ctx := t.Context()
	c, err := runner.StartCluster(ctx, runner.SuiteSpec{PlaySpec: labtest.PlaySpec(t), Report: t.Output()}, scenario.Start{Layout: "hard-way"})
	require.NoError(t, err)
	defer func() { require.NoError(t, c.Close(context.WithoutCancel(ctx))) }()
	require.NoError(t, judge.LikeSiblings(ctx, &c.Executor.Evidence))

	rig, name := c.Executor.Rig, c.Members()[1]
	h := rig.Backend.Host(name)
	require.NoError(t, mistake.Rewrite(ctx, h, config.UnitPath, func(unit []byte) ([]byte, error) {
		return []byte(strings.Replace(string(unit), ",https://127.0.0.1:2379", "", 1)), nil
	}))
	require.NoError(t, mistake.Rewrite(ctx, h, rig.Paths(name).Cert, func([]byte) ([]byte, error) { return rig.PKI().LoadCert() }))
	require.NoError(t, h.Do(ctx, host.RemoveFile{Path: "/usr/local/bin/etcdctl"}))
	require.NoError(t, h.Do(ctx, host.MakeDir{Path: rig.DataDir(name), Mode: 0o755}))
	err = judge.LikeSiblings(ctx, &c.Executor.Evidence)
	for _, want := range []string{
		"unexpected: /etc/systemd/system/etcd.service has --listen-client-urls=https://ADDRESS:2379;",
		"missing: the certificate names kubernetes.default",
		"unexpected: the certificate names fewer members than before",
		"missing: /usr/local/bin/etcdctl has version",
		"unexpected: /var/lib/etcd is root:root 755",
	} {
		require.ErrorContains(t, err, want)
	}
	require.Contains(t, c.Executor.FirstInstallation, "etcd uses /var/lib/etcd/member/wal")
}
