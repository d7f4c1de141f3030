package step

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A former member's key and root's password would still give its host access to all keys.

// removeCredentials returns the steps that take those from a host, unless KeptCredentials names them.
func removeCredentials(v view.View, h string) (steps []plan.Step) {
	const title = "remove the key and root's password, unless a program uses them"
	if unknown := plan.UnknownWithoutRoot(v, plan.StepRemoveKey, title, h, filesAboutCredentials(v, h)...); unknown != nil {
		return unknown
	}
	for _, pair := range view.ConfiguredPairs(v, h) {
		if whyKeyStays(v, pair) == "" {
			steps = append(steps, RemoveKey(h, pair.Key))
		}
	}
	if whyPasswordStays(v, h) == "" {
		steps = append(steps, RemovePassword(h))
	}
	for i := range steps {
		steps[i] = unlessUnknownClient(v, steps[i])
	}
	return steps
}

// unlessUnknownClient skips a step if a program on its host is connected to etcd by then. Connections come and
// go, so they do not decide which steps the plan has.
func unlessUnknownClient(v view.View, s plan.Step) plan.Step {
	for _, m := range v.LivingVoters() {
		s = s.Reading(fact.OtherHosts(v.HostOf(m)))
	}
	isNotNeeded := s.Until
	s.Until = func(v view.View) error {
		if hasUnknownClient(v, s.Host) {
			return nil
		}
		return isNotNeeded(v)
	}
	return s
}

// KeptCredentials names the credentials that stay on a removed member's host, each with its reason.
func KeptCredentials(v view.View, h string) (notes []advice.Note) {
	if view.CheckReadableOn(v, h, filesAboutCredentials(v, h)...) != nil {
		return nil
	}
	stays := func(file, why string) {
		if why == "" && hasUnknownClient(v, h) {
			why = "an unknown program there is connected to etcd, and may use it; delete the file once it does not"
		}
		if why != "" {
			notes = append(notes, advice.NoteOn(h, "%s stays on %s, because %s", file, h, why).As(advice.Information))
		}
	}
	for _, pair := range view.ConfiguredPairs(v, h) {
		if _, exists := v.HostOrZero(h).Facts.Sums[pair.Key]; exists {
			stays(pair.Key, whyKeyStays(v, pair))
		}
	}
	if guard.PasswordPath(v, h) != "" {
		stays(config.PassPath, whyPasswordStays(v, h))
	}
	return notes
}

// filesAboutCredentials are the files that decide which credentials stay.
func filesAboutCredentials(v view.View, h string) []string {
	files := []string{v.LayoutOn(h).Conf, config.ConfDir}
	for _, pair := range view.ConfiguredPairs(v, h) {
		files = append(files, pair.Cert)
	}
	hv := v.HostOrZero(h)
	for _, c := range hv.FoundClients {
		files = append(files, c.Files(hv.Facts)...)
	}
	return files
}

func whyKeyStays(v view.View, pair view.KeyPair) string {
	isReplaceable := KeyIsInPKI(pair, v) || (canSign(v) && pki.SignedBy(pair.CertOnHost(v), v.Admin.CACert))
	switch why := whyStillUsed(v, pair.Host, pair.Key); {
	case why != "":
		return why
	case !IsEtcdsOwnKey(v, pair.Host, pair.Key):
		return "it may be the key of the whole host"
	case !isReplaceable:
		return "etcdrill could not replace it if you add the host again; purgeHost deletes it"
	}
	return ""
}

func whyPasswordStays(v view.View, h string) string {
	if plan.LeavesLoginFiles(v, h) {
		return "it may belong to the other cluster there"
	}
	hasCopy := func(m view.Member) bool { return v.HostOf(m) != h && guard.PasswordPath(v, v.HostOf(m)) != "" }
	if guard.PasswordPath(v, h) != "" && v.Wanted.RootPassword == "" && !slices.ContainsFunc(v.Members, hasCopy) {
		return "neither the inventory nor another member has root's password"
	}
	return whyStillUsed(v, h, config.PassPath)
}

// whyStillUsed says which program on a host needs a file, or may need it.
func whyStillUsed(v view.View, h, file string) string {
	isOwnConnection := func(local string) bool { return isAddressOf(v, h, view.HostOfURL(local)) }
	switch client := ClientUsing(v, h, file); {
	case client != "":
		return client + " uses it"
	case v.IsUsedByOtherMember(h, file):
		return "a member of another cluster uses it"
	case file == v.Admin.Own.Files.Key:
		return "etcdrill itself connects with a key of that name"
	case slices.Contains(plan.InfraHosts(v), h), slices.ContainsFunc(v.Admin.Connections, isOwnConnection):
		return "that host administers the cluster"
	}
	return ""
}

// hasUnknownClient reports whether a program that etcdrill does not maintain was seen to connect from a host.
func hasUnknownClient(v view.View, h string) bool {
	for _, m := range v.Voters() {
		for client := range ClientConnections(v, v.HostOf(m)) {
			if isAddressOf(v, h, client.Address) && !isManagedClient(v, client) {
				return true
			}
		}
	}
	return false
}

// ClientUsing returns a client's configuration on a host that names a path, or "".
func ClientUsing(v view.View, h, file string) string {
	hv := v.HostOrZero(h)
	for _, c := range hv.FoundClients {
		namesFile := func(variable string) bool { return strings.Contains(variable, file) }
		if slices.ContainsFunc(c.Env(hv.Facts), namesFile) {
			return c.Path
		}
		for _, name := range c.Files(hv.Facts) {
			if bytes.Contains(hv.Facts.Files[name].Content, []byte(file)) {
				return name
			}
		}
	}
	return ""
}

// IsEtcdsOwnKey is false for a key that is not named for etcd, which may be the whole host's.
func IsEtcdsOwnKey(v view.View, h, key string) bool {
	isNamedForEtcd := strings.Contains(key, "etcd") || key == v.Spec(h).KeyFile
	return isNamedForEtcd && view.InstallationOn(v, h).Own()
}

// RemoveKey removes a private key, which is observed only by its checksum.
func RemoveKey(h, key string, needs ...plan.Safeguard) plan.Step {
	gone := guard.OnHost(h, func(_ view.View, facts host.Facts) error {
		if _, exists := facts.Sums[key]; exists {
			return fmt.Errorf("%s exists on %s", key, h)
		}
		return nil
	})
	return OnHost(plan.StepRemoveKey, "remove the key", h, host.RemoveFile{Path: key}, gone, needs...)
}

// RemovePassword removes the file with root's password.
func RemovePassword(h string) plan.Step {
	gone := func(v view.View) error {
		if _, err := view.HostFacts(v, h); err != nil || guard.PasswordPath(v, h) == "" {
			return err
		}
		return fmt.Errorf("%s exists on %s", config.PassPath, h)
	}
	return OnHost(plan.StepRemoveKey, "remove etcd.pass", h, host.RemoveFile{Path: config.PassPath}, gone)
}
