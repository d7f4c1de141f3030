package guard

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// WantedContent returns the desired content of a file other than a TLS file.
func WantedContent(v view.View, a plan.Install) ([]byte, error) {
	switch a.File {
	case view.UnitFile:
		return WantedUnit(view.InstallationOn(v, a.Host)), nil
	case view.JoinDropIn:
		return config.JoinDropIn(), nil
	case view.EnvFile:
		env := clientEnvFor(v, a.Host)
		if err := env.Check(); err != nil {
			return nil, fmt.Errorf("etcdctl.sh of %s: %w", a.Host, err)
		}
		return env.Render(), nil
	case view.Conf:
		m := plan.ConfigToInstall(v, a)
		if err := m.Check(); err != nil {
			return nil, fmt.Errorf("etcd.conf of %s: %w", a.Host, err)
		}
		return RenderConfig(v, a.Host, m)
	}
	return nil, fmt.Errorf("unknown file %q", a.File)
}

// clientEnvFor returns etcdctl's environment for a host. An infra host that is not a member uses
// its own certificate.
func clientEnvFor(v view.View, name string) config.ClientEnv {
	l := v.LayoutOn(name)
	env := config.ClientEnv{
		Endpoints: v.VoterURLs(),
		CAFile:    l.CA,
		CertFile:  l.Cert,
		KeyFile:   l.Key,
		UserFile:  PasswordPath(v, name),
	}
	if len(env.Endpoints) == 0 { // the cluster is still being created
		for _, h := range v.Wanted.Hosts {
			env.Endpoints = append(env.Endpoints, v.ClientURL(h.Name))
		}
		slices.Sort(env.Endpoints)
	}
	h, _ := v.Host(name)
	env.Admins = LoginAdmins(v)
	env.API3 = version.Etcd(h.Facts.Programs[config.EtcdctlPath].Version).Lacks(version.WarnsOfAPIVariable)
	if isInfraHostOnly(v, name) {
		env.CAFile, env.CertFile, env.KeyFile = config.InfraCAPath, config.InfraCertPath, config.InfraKeyPath
	}
	if !l.TLS {
		env.CAFile, env.CertFile, env.KeyFile = "", "", ""
	}
	return env
}

// isInfraHostOnly reports whether a host is the admin host or an infra host, and neither has nor gets a member.
func isInfraHostOnly(v view.View, name string) bool {
	_, isWanted := v.Wanted.Host(name)
	_, isListed := v.At(name)
	if isWanted || isListed {
		return false
	}
	return name == v.Wanted.AdminHost || slices.Contains(v.Wanted.InfraHosts, name)
}

// PasswordPath returns the path of the file with the password of etcd's root user on a host, or ""
// if there is none.
func PasswordPath(v view.View, name string) string {
	h, _ := v.Host(name)
	if slices.Contains(h.Facts.Dirs[config.ConfDir].Entries, "etcd.pass") {
		return config.PassPath
	}
	return ""
}

// WantedUnit returns the unit that a host should have.
func WantedUnit(in *member.Installation) []byte {
	if in.Template.Unit.Exists {
		return in.Template.Unit.Content
	}
	return member.DefaultUnit(in.Layout, in.DataDir)
}

// IsConfiguredInUnit reports whether the unit file itself has the member's settings.
func IsConfiguredInUnit(l config.Layout) bool {
	return l.Form == config.Flags && path.Base(l.Conf) == l.Unit
}

// ReaderWithPlannedUnit reads a host's settings with the files that step.writeUnit gives it.
func ReaderWithPlannedUnit(v view.View, name string) *member.Reader {
	in, r := view.InstallationOn(v, name), v.SettingsReaderOn(name)
	if UnitInstalled(name)(v) != nil && !IsConfiguredInUnit(in.Layout) {
		r.Assuming(in.UnitPath(), WantedUnit(in))
	}
	for _, f := range in.Template.Files {
		r.Assuming(f.Path, f.Content)
	}
	return r
}

// RenderConfig returns the configuration of a member. Environment files and units can hold more
// than etcd's settings, so they are edited from the template. A setting that another file has
// is left out; plain-unit and same-settings check the result.
func RenderConfig(v view.View, name string, m config.Member) ([]byte, error) {
	in := *view.InstallationOn(v, name)
	if in.Form == config.YAML {
		return m.Render(), nil
	}
	content := config.Member{}.RenderConf(config.Env)
	if f, ok := in.Template.File(in.Conf); ok {
		content = f.Content
	} else if in.Form == config.Flags {
		content = WantedUnit(&in)
	}
	in.Next, _ = ReaderWithPlannedUnit(v, name).Assuming(in.Conf, content).Resolve() // settings-readable reports the error
	have, want := in.Next.Values, plan.RenderedSettings(m)
	changes := settings.Values{}
	for _, key := range slices.Concat(have.Names(), want.Names()) {
		if k := settings.Lookup(key); k.Class != settings.Unknown && !k.Equal(have[key], want[key]) && in.Editable(content, key) {
			changes[key] = want[key]
		}
	}
	return in.Edit(content, changes)
}

// EditedSettingsFile returns the new file, after checking that it gives the wanted settings and
// changes no other.
func EditedSettingsFile(a plan.EditSettings, v view.View) (host.WriteFile, settings.Values, error) {
	l := v.LayoutOn(a.Host)
	f := v.HostOrZero(a.Host).Facts.Files[l.Conf]
	w := host.WriteFile{Path: l.Conf, Content: f.Content, Owner: f.Owner, Group: f.Group, Mode: f.Mode, Secret: true}
	fail := func(format string, args ...any) (host.WriteFile, settings.Values, error) {
		return w, nil, &plan.Refusal{
			Host:   a.Host,
			Found:  fmt.Sprintf(format, args...),
			Needed: "settings that can be edited in " + l.Conf,
			Hint:   advice.Say("change it by hand on " + a.Host + ", then run the same command again"),
		}
	}
	before, changes, err := a.Changes(v)
	if err != nil {
		return w, nil, err
	}
	overrides := settings.Values{}
	for _, c := range changes {
		overrides[c.Key.Name] = c.To
	}
	if !f.Exists {
		return fail("%s does not exist", l.Conf)
	}
	if w.Content, err = view.InstallationOn(v, a.Host).Edit(f.Content, overrides); err != nil {
		return fail("%v", err)
	}
	after, err := v.SettingsReaderOn(a.Host).Assuming(l.Conf, w.Content).Resolve()
	if err != nil {
		return fail("the edited configuration would be invalid: %v", err)
	}
	want := plan.WithOverrides(before.Values, overrides)
	for _, name := range slices.Concat(want.Names(), after.Values.Names()) {
		if k := settings.Lookup(name); !k.Equal(want[name], after.Values[name]) {
			return fail("an edit of %s would leave %s %s; it comes from %s",
				l.Conf, k, cmp.Or(after.Values[name], "unset"), cmp.Or(after.Sources[name], after.File, "the unit"))
		}
	}
	return w, after.Values, nil
}

// wantedCAFile is the CA file of a new or restored member: the CA in files/pki, and the others
// that all members trust in the same file.
func wantedCAFile(v view.View, name string) []byte {
	var from []string
	if r := v.Admin.Restoring; r != nil && !r.Done {
		from = r.SettingsFrom
	} else if v.CreatesCluster {
		former, _ := plan.FormerMemberConfigs(v) // same-settings reports the errors
		for _, m := range former {
			from = append(from, m.Host)
		}
	} else {
		for _, m := range plan.ModelMembers(v, name) {
			from = append(from, v.HostOf(m))
		}
	}
	var others [][]byte
	first := true
	for _, h := range from {
		file := v.LayoutOn(h).CA
		if v.IsRebuilt(h) { // the inventory may give the new member another path
			file = v.DiscoveryOn(h).CA
		}
		switch held := v.HostOrZero(h).Facts.Files[file].Content; {
		case !v.TrustsCA(held):
		case first:
			others, first = plan.OtherCAs(v, held), false
		default:
			others = slices.DeleteFunc(others, func(cert []byte) bool { return !pki.HoldsCerts(held, cert) })
		}
	}
	content := v.Admin.CACert
	for _, cert := range others {
		if more, err := pki.AddCerts(content, cert); err == nil { // etcd would not trust a broken one either
			content = more
		}
	}
	return content
}

// WantedTLSContent returns the desired content of a certificate or CA file. A member keeps the CAs
// that it trusts besides those in files/pki.
func WantedTLSContent(v view.View, a plan.Install) ([]byte, error) {
	if a.File == view.ServerCert {
		if cert := InstalledPair(v, a).StoredCert(v); cert != nil {
			return cert, nil
		}
		return nil, fmt.Errorf("no certificate was issued for %s yet", a.Host)
	}
	if len(v.Admin.CACert) == 0 {
		return nil, pki.ErrNoCA
	}
	own := v.HostOrZero(a.Host).Facts.Files[plan.InstallPath(a)].Content
	if v.HasOwnTLSFiles(a.Host) && v.TrustsCA(own) {
		return pki.AddCerts(own, v.Admin.CACert)
	}
	return wantedCAFile(v, a.Host), nil
}

// ServerPair returns the paths of the server certificate and its key on a host.
func ServerPair(v view.View, h string) view.KeyPair {
	l := v.LayoutOn(h)
	return view.KeyPair{Host: h, Role: view.ServerRole, Cert: l.Cert, Key: l.Key}
}

// InstalledPair returns the pair that an Install writes a file of.
func InstalledPair(v view.View, a plan.Install) view.KeyPair {
	for _, p := range v.ManagedPairs(a.Host) {
		if plan.InstallPath(a) == p.Cert || plan.InstallPath(a) == p.Key {
			return p
		}
	}
	return ServerPair(v, a.Host)
}

// LoginAdmins are the users besides root whom the members' etcdctl.sh logs in.
func LoginAdmins(v view.View) []string {
	for _, h := range v.Wanted.Hosts {
		env, err := config.ParseClientEnv(v.HostOrZero(h.Name).Facts.Files[config.EnvPath].Content)
		if err == nil && len(env.Admins) > 0 && env.Check() == nil {
			return env.Admins
		}
	}
	return nil
}
