package perform

import (
	"context"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Execute executes one action. The answer describes its result. An error carries the outcome that
// Judge or the host determined.
func Execute(ctx context.Context, s *observe.Observer, rule *CertRule, a plan.Act, v view.View) (answer string, err error) {
	defer s.InvalidateAdminState()
	switch a := a.(type) {
	case plan.AddLearner, plan.Expel, plan.Downgrade, plan.CancelDowngrade, plan.CompactTo, plan.ClearAlarm,
		plan.ChangeAuth, plan.DisableAuth, plan.CallEtcd, plan.ChangePassword, plan.AddTemporaryUser, plan.RemoveTemporaryUser:
		return callVoter(ctx, s, a, v)
	case plan.Call:
		return "", a.Func(ctx, v)
	case plan.Promote:
		return promoteLearner(ctx, s.Connections, a, v)
	case plan.UpdatePeerURL:
		return "", setPeerURL(ctx, s.Connections, a.ID, a.URL, v)
	case plan.RestorePeerURL:
		return "", setPeerURL(ctx, s.Connections, a.ID, a.URL, v)
	case plan.MoveLeader:
		return moveLeader(ctx, s, a, v)
	case plan.AddClientUser:
		defer s.ForgetPasswordTests()
		return "", addClientUser(ctx, s, a, v)
	case plan.StartPostgres:
		return startPostgres(ctx, s, a, v)
	case plan.RecordDivergence:
		return "", recordDivergence(ctx, s, a, v)
	case plan.ElectPrimary:
		return electPrimary(ctx, s, a, v)
	case plan.PausePatroni:
		return "", pausePatroni(ctx, s, a, v)
	case plan.ResumePatroni:
		return resumePatroni(ctx, s, a, v)
	case plan.DefragMember:
		return defragmentMember(ctx, s.Connections, a, v)
	case plan.SaveSnapshot:
		return saveSnapshot(ctx, s, a, v)
	case plan.BringSnapshot:
		return SnapshotFromBackend(ctx, s, a, v)
	case plan.EditInventory:
		return "", editInventory(ctx, s, a, v)
	case plan.MakeCA:
		ca, err := pki.NewCA(s.Random, s.Now())
		if err != nil {
			return "", err
		}
		return "", v.Admin.PKIDir.Save(ca)
	case plan.IssueCert:
		return "", issueCerts(s, a, v)
	case plan.RenewCert:
		return renewCert(s, a, v)
	case plan.ChangeCA:
		return changeCA(s, a)
	case plan.Remember:
		if a.Forget {
			return "", s.StateDir().ForgetCluster()
		}
		return view.ID(v.ClusterID()), s.StateDir().RecordClusterID(v.ClusterID())
	case plan.NoteRestore:
		return view.DescribeLostWrites(a.Restoring), s.StateDir().WriteRestoreRecord(a.Restoring)
	case plan.RecordSeed:
		return "", recordSeed(s, a, v)
	case plan.SendSeededSnapshot:
		return "", sendSeededSnapshot(ctx, s, a, v)
	case plan.RecordUsers:
		return "", s.StateDir().RecordUsers(a)
	case plan.CopyProgram:
		return "", RunCopyProgram(ctx, a, s, v)
	case plan.BuildData:
		return "", runBuildData(ctx, a, s, v)
	case plan.CopyFile:
		return "", runCopyFile(ctx, s, rule, a, v)
	case plan.SearchWAL:
		return "", s.SearchWAL(ctx, v, a)
	case plan.TagPatroni:
		return "", tagPatroni(ctx, s, a, v)
	case plan.TellPatroni:
		return "", ReloadPatroni(ctx, s, a, v)
	case plan.ReloadForLogin:
		return "", ReloadForLogin(ctx, s, a, v)
	}
	if plan.TraitsOfAction(a).ChangesHost {
		w, err := PrepareHostAction(ctx, s, rule, a, v)
		if put, sends := w.(host.PutFile); sends {
			w, err = s.WithPlainSnapshot(ctx, put, nil)
		}
		if err != nil {
			return "", err
		}
		err = ApplyOnHost(ctx, s, plan.HostOfAct(a), w, v)
		if _, replays := w.(host.ReplayLog); replays && err != nil {
			err = DonorError{plan.HostOfAct(a), err}
		}
		return "", err
	}
	return "", fmt.Errorf("unknown action type %T", a)
}
