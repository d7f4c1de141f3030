package clientadvice

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A login is the user that a client needs, and the prefix of its keys.
type login struct {
	user, prefix string
	isInFile     bool // otherwise the user is named after the PostgreSQL cluster
}

func (c SiteClient) login() login {
	request := c.Access(c.Host.Facts).Request
	prefix := c.Row.Config.ScopePrefix
	if c.Kind != clients.Patroni {
		prefix = path.Dir(path.Join("/", request.Reads)) + "/"
	}
	return login{cmp.Or(request.User, path.Base(prefix)), prefix, request.User != ""}
}

// adviseLogin names the edit. offerLogins adds the commands, which are those of all clients of a PostgreSQL cluster.
func (r rejection) adviseLogin() (cause string) {
	l, names := r.client.login(), r.names()
	switch {
	case r.probe.Stage == probe.StagePermission:
		return "the client's user may not read its keys"
	case l.isInFile:
		r.finding.Instruct(fmt.Sprintf("Check %s and %s in %s.", names.User, names.Password, r.probe.File))
		return "the member does not accept it"
	}
	r.finding.Instruct(fmt.Sprintf("For choice 1, set %s: %s and %s.", names.User, l.user, names.Password))
	return "etcd requires a user, and none is set"
}

// OfferLogins gives the clients that lack a login or a permission the commands that let them in.
func (s SiteClients) OfferLogins(all []advice.Finding, stages map[ClientFile]probe.Stage) {
	byPrefix := map[string][]*advice.Finding{}
	for i, f := range all {
		stage := stages[ClientFile{f.Host, f.Client.File}]
		isDenied := stage == probe.StageLogin || stage == probe.StagePermission
		if isDenied && f.Severity != advice.SeverityInfo {
			c := s.WithFile(f.Host, f.Client.File)
			prefix := c.login().prefix
			byPrefix[prefix] = append(byPrefix[prefix], &all[i])
		}
	}
	canRun := len(byPrefix) > 0 && s.view.RootPassword() != "" && auth.CanGiveLogins(s.view)
	mayHaveWrongPassword := func(f *advice.Finding) bool { // the inventory may lack the right one
		return stages[ClientFile{f.Host, f.Client.File}] == probe.StageLogin && s.WithFile(f.Host, f.Client.File).login().isInFile
	}
	for _, findings := range byPrefix {
		choices := advice.Choices{s.createUsersChoice(findings, stages)}
		if s.mayBePromotedUnchecked(s.WithFile(findings[0].Host, findings[0].Client.File)) {
			choices[0].OnlyIf = mayPromote
		}
		isAutomatic := canRun && !slices.ContainsFunc(findings, mayHaveWrongPassword)
		if isAutomatic {
			choices[0] = advice.Choice{
				Keeps:    "authentication, and give the clients their login and their user",
				Commands: []advice.Command{advice.Run(advice.TargetEnableAuth)},
			}
		}
		for _, f := range findings {
			if isAutomatic {
				f.Instruct("")
			}
			f.Advise(choices)
		}
	}
}

// restartInLoginChoice leaves out a restart that would stop writes; the next status offers it.
func (s SiteClients) restartInLoginChoice(c SiteClient) []advice.Command {
	r := s.RestartOf(c)
	if stopsWrites := r.condition != "" && r.condition != mayPromote; stopsWrites {
		return nil
	}
	return r.commands
}

func (s SiteClients) createUsersChoice(findings []*advice.Finding, stages map[ClientFile]probe.Stage) advice.Choice {
	create, load := []advice.Command{SetUpEtcdctl(s.view)}, []advice.Command{}
	var users []string
	keeps := "authentication, and let the user read and write its keys"
	for _, f := range findings {
		c := s.WithFile(f.Host, f.Client.File)
		l, lacksLogin := c.login(), stages[ClientFile{f.Host, f.Client.File}] == probe.StageLogin
		if lacksLogin {
			keeps = "authentication; make the edits above, and create the user"
		}
		if !slices.Contains(users, l.user) && l.user != view.RootName {
			users = append(users, l.user)
			create = append(create, l.commands(lacksLogin)...)
		}
		switch {
		case c.Kind == clients.Patroni && !lacksLogin: // it tries again by itself
		case s.mayReload(c):
			load = append(load, c.Reload())
		default:
			load = append(load, s.restartInLoginChoice(c)...)
		}
	}
	return advice.Choice{Keeps: keeps, Commands: append(create, load...)}
}

// commands create the user, with a role of the same name. etcdctl asks for the password.
func (l login) commands(lacksLogin bool) (all []advice.Command) {
	if add := advice.Etcdctl("user", "add", l.user); lacksLogin {
		if l.isInFile { // it may exist with another password
			add.Shell += " || " + advice.Etcdctl("user", "passwd", l.user).Shell
		}
		all = append(all, add)
	}
	role := advice.Etcdctl("role", "add", l.user) // it fails if the role exists
	role.Shell += "; " + advice.Etcdctl("role", "grant-permission", "--prefix=true", l.user, "readwrite", l.prefix).Shell
	role.Shell += "; " + advice.Etcdctl("user", "grant-role", l.user, l.user).Shell
	return append(all, role)
}

// SetUpEtcdctl gives etcdctl the endpoints, a certificate and root's login.
func SetUpEtcdctl(v view.View) advice.Command {
	return advice.Shell(`eval "$(` + plan.FormatCommand(v.Caller, v, advice.Run(advice.TargetClientEnv)) + `)"`)
}
