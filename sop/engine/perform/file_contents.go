package perform

import (
	"errors"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/view"
)

// renderRefresh returns a file with updated endpoints and the same owner and mode.
func renderRefresh(a plan.Refresh, v view.View) (host.WriteFile, error) {
	facts, err := view.HostFacts(v, a.Host)
	if err != nil {
		return host.WriteFile{}, err
	}
	f := facts.Files[plan.RefreshPath(a)]
	content, err := plan.RefreshedContent(v, f.Content, a)
	if err != nil {
		return host.WriteFile{}, err
	}
	w := step.WriteLike(f, plan.RefreshPath(a), content)
	w.Secret = a.File != view.EnvFile
	return w, nil
}

func renderPassword(a plan.WritePassword, v view.View) (host.WriteFile, error) {
	password := v.RootPassword()
	if password == "" {
		return host.WriteFile{}, errors.New("the password of etcd's root user is not known: " +
			guard.CredentialsHint(v))
	}
	w := rules.WriteOwned(plan.OwnedPasswordFile(v, a.Host), []byte(password))
	w.Secret = true
	return w, nil
}

func renderLogin(a plan.AddLogin, v view.View) (host.WriteFile, error) {
	facts, err := view.HostFacts(v, a.Host)
	if err != nil {
		return host.WriteFile{}, err
	}
	f := facts.Files[config.EnvPath]
	return step.WriteLike(f, config.EnvPath, config.AddLogin(f.Content, config.PassPath, guard.LoginAdmins(v))), nil
}

func renderResigned(s *observe.Observer, a plan.Resign, v view.View) (host.WriteFile, error) {
	f := v.HostOrZero(a.Host).Facts.Files[a.Path]
	text, err := step.PEMContent(v, plan.PEMFile(a))
	if err != nil {
		return host.WriteFile{}, err
	}
	ca, err := v.Admin.PKIDir.Load()
	if err != nil {
		return host.WriteFile{}, err
	}
	signed, err := ca.Resign(s.Random, s.Now(), text)
	text = certs.ReplaceLeaf(text, signed) // the file may have the key too
	return step.WriteLike(f, a.Path, text), err
}

// renderTarget returns the action that writes the new target file.
func renderTarget(v view.View, a plan.CopyTarget) (host.WriteFile, error) {
	like, ok := plan.TargetTemplateMember(v, a)
	if !ok {
		return host.WriteFile{}, fmt.Errorf("%s on %s has no target file of another member to use as a template",
			a.Dir, a.Host)
	}
	of := plan.ScrapedMember(v, a.Member)
	f := v.HostOrZero(a.Host).Facts.Files[plan.TargetPath(a.Dir, like)]
	content, err := config.TargetLike(f.Content, like, of)
	return step.WriteLike(f, plan.TargetPath(a.Dir, of), content), err
}

// renderRollback returns the action that writes the file with its old endpoints.
func renderRollback(a plan.PutBack, v view.View) (host.WriteFile, error) {
	h := v.HostOrZero(a.Host)
	file := plan.VIPManagerClient(h).Path
	if len(v.Admin.Clients.VIP[a.Host]) == 0 {
		return host.WriteFile{}, fmt.Errorf("no edit of %s on %s is recorded", file, a.Host)
	}
	f := h.Facts.Files[file]
	content, err := config.EditVIPManager(f.Content, step.VIPRollbackList(v, a.Host))
	return step.WriteSecretLike(f, file, content), err
}

func renderRenewedCert(a plan.InstallRenewedCert, v view.View) (host.WriteFile, error) {
	p := guard.InstalledPair(v, a.Install)
	r := step.LastRenewal(p, v)
	if r.At.IsZero() {
		return host.WriteFile{}, fmt.Errorf("%s on %s was replaced during the renewal; run the same command again",
			p.Cert, p.Host)
	}
	return host.WriteFile{Path: p.Cert, Content: certs.ReplaceLeaf(p.CertOnHost(v), r.Cert)}, nil
}
