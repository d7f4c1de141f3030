package perform

import (
	"context"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ResolveHostAction resolves an action to the host.Act that runs on its host. It records an edit of a
// client's file before the edit is made.
func ResolveHostAction(s *observe.Observer, a plan.Act, v view.View) (host.Act, error) {
	switch a := a.(type) {
	case plan.Install:
		if plan.IsTLSFile(a.File) {
			return renderTLS(s, a, v)
		}
		return rules.RenderOwnFile(a, v)
	case plan.InstallRenewedCert:
		return renderRenewedCert(a, v)
	case plan.Refresh:
		w, err := renderRefresh(a, v)
		if err != nil {
			return nil, err
		}
		if !a.BeforeReload {
			return w, s.StateDir().RecordListEdit(a.Host, w.Path, v, w.Content)
		}
		return w, s.StateDir().RecordEdit(a.Host, w.Path, v, w.Content, false)
	case plan.PutBack:
		w, err := renderRollback(a, v)
		if err != nil {
			return nil, err
		}
		return w, s.StateDir().RecordEdit(a.Host, w.Path, v, w.Content, true)
	case plan.WriteClientLogin:
		w, err := a.Write(v)
		if err != nil {
			return nil, err
		}
		return w, s.StateDir().RecordLoginEdit(a.Host, w.Path, v, w.Content)
	case plan.ReplaceLogin:
		w, err := a.Write(v)
		if err != nil {
			return nil, err
		}
		return w, s.StateDir().RecordLoginEdit(a.Host, w.Path, v, w.Content)
	case plan.WritePassword:
		return renderPassword(a, v)
	case plan.AddLogin:
		return renderLogin(a, v)
	case plan.EditSettings:
		return rules.RenderOwnFile(a, v)
	case plan.CopyTarget:
		return renderTarget(v, a)
	case plan.EditTrust:
		return step.EditedTrustBundle(v, a)
	case plan.Resign:
		return renderResigned(s, a, v)
	case plan.RestartClient:
		return a.Act, nil
	case plan.RecordCopies:
		return a.Write(v), nil
	case plan.SetAsideOldData:
		return a.Act, nil
	case plan.On:
		return a.Act, nil
	}
	return nil, fmt.Errorf("action type %T does not run on a host", a)
}

// ApplyOnHost runs an action on the named host, over the site's connection to it.
func ApplyOnHost(ctx context.Context, s *observe.Observer, name string, a host.Act, v view.View) error {
	h, err := s.HostConn(v.Spec(name))
	if err != nil {
		return err
	}
	return h.Do(ctx, a)
}

// PrepareHostAction resolves an action like resolveHostAction, and applies the rules for certificates and
// for access to the result. It prepares the host if the action writes a TLS file.
func PrepareHostAction(ctx context.Context, s *observe.Observer, rule *CertRule, a plan.Act, v view.View) (host.Act, error) {
	resolved, err := ResolveHostAction(s, a, v)
	if err != nil {
		return nil, err
	}
	if v, err = rule.Admit(ctx, v, plan.HostOfAct(a), resolved); err != nil {
		return nil, err
	}
	w, writes := resolved.(host.WriteFile)
	if !writes {
		return resolved, nil
	}
	if w.KeepAccess, err = keepsAccess(ctx, s, a, w, v); err != nil {
		return nil, err
	}
	if plan.TLSFileOf(a, v) != "" {
		return PrepareTLSWrite(ctx, s, a, w, v)
	}
	return w, nil
}
