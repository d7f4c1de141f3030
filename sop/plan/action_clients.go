package plan

import (
	"fmt"
	"path"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Monitoring has one target file for each member, named after the member. If an existing
// member has one, a new member gets one in the same format. The file of a removed member is
// deleted. If there are no such files, etcdrill does not manage monitoring.

// CopyTarget writes the monitoring target of a member, using another member's target as a
// template.
type CopyTarget struct {
	Host   string // host that has the file
	Dir    string
	Member string // host of the monitored member
}

func (a CopyTarget) String() string {
	return fmt.Sprintf("write the monitoring target of %s into %s on %s", a.Member, a.Dir, a.Host)
}

// ByHand implements Act.
func (a CopyTarget) ByHand(v view.View) []string {
	of := ScrapedMember(v, a.Member)
	like, ok := TargetTemplateMember(v, a)
	if !ok {
		return nil
	}
	from := TargetPath(a.Dir, like)
	literal := strings.NewReplacer(`\`, `\\`, "/", `\/`, "&", `\&`, "[", `\[`, "*", `\*`, "^", `\^`, "$", `\$`).Replace
	script := fmt.Sprintf("s/%s/%s/; s/%s/%s/g", literal(like.Name), literal(of.Name), literal(like.Host), literal(of.Host))
	return []string{CommandOnHost(v, a.Host, shell.Sprintf("sed %s %s > %s", script, from, TargetPath(a.Dir, of)))}
}

// Effects implements Act.
func (a CopyTarget) Effects(v view.View) []Effect {
	return []Effect{WritesFile{Host: a.Host, Path: TargetPath(a.Dir, ScrapedMember(v, a.Member)), Role: EndpointFile}}
}

func (a CopyTarget) traits() ActionTraits {
	return fileEditTraits(ActWriteFile, a.Host, nil)
}

// ScrapedMember returns the Prometheus target for a host. It uses the name in the member list, or else
// the configured name.
func ScrapedMember(v view.View, name string) config.Scraped {
	if m, ok := v.At(name); ok && m.Name != "" {
		return config.Scraped{Name: m.Name, Host: name}
	}
	return config.Scraped{Name: v.MemberName(name), Host: name}
}

// TargetPath returns the path of a member's Prometheus target file in dir.
func TargetPath(dir string, m config.Scraped) string {
	return path.Join(dir, m.Name+".yml")
}

// TargetTemplateMember finds a member whose target can be used as a template.
func TargetTemplateMember(v view.View, a CopyTarget) (config.Scraped, bool) {
	facts, err := view.HostFacts(v, a.Host)
	if err != nil {
		return config.Scraped{}, false
	}
	for _, m := range v.Members {
		s := ScrapedMember(v, v.HostOf(m))
		f := facts.Files[TargetPath(a.Dir, s)]
		if s.Host != a.Member && f.Exists && f.Problem == "" && config.TargetNames(f.Content, s) {
			return s, true
		}
	}
	return config.Scraped{}, false
}

// vip-manager reads its endpoint list at startup, and never discovers other members. At
// startup it also takes the VIP down until etcd responds. That takes a few milliseconds if a
// listed member is running, and forever if none is. A vip-manager that cannot read its file
// exits, and leaves the VIP up and unmanaged.
//
// So vip-manager is not restarted while the list that it runs with still has two live voters.
// Before a restart, everything that it needs is tested from its own host. The host that holds
// the VIP is restarted last. If the VIP does not come back, the old list is restored.

// PutBack rolls a vip-manager file back to the endpoints that it had before the last edit.
type PutBack struct{ Host string }

func (a PutBack) String() string {
	return "restore the old endpoints of vip-manager on " + a.Host
}

// ByHand implements Act.
func (a PutBack) ByHand(v view.View) []string {
	return []string{CommandOnHost(v, a.Host, shell.Sprintf("vi %s", VIPManagerClient(v.HostOrZero(a.Host)).Path)+"   # only if the VIP does not come up: dcs-endpoints as before")}
}

// Effects implements Act.
func (a PutBack) Effects(v view.View) []Effect {
	return []Effect{WritesFile{Host: a.Host, Path: VIPManagerClient(v.HostOrZero(a.Host)).Path, Role: EndpointFile, IsSecret: true}}
}

func (a PutBack) traits() ActionTraits {
	return fileEditTraits(ActRollBackEndpoints, a.Host, nil)
}

// A running Patroni discovers the members itself, as long as one member that it knows is
// running. A reload does not change its hosts: etcd3.hosts takes effect at the next start. So
// a wrong file may go unnoticed for months.
//
// etcdrill reloads Patroni anyway, the replicas first and the primary last, and checks it
// after each of the two. An unreadable file, or the effect of other changes in it, then shows
// up while an administrator is watching.

// TellPatroni reloads Patroni on a host, with systemctl reload, which sends SIGHUP.
type TellPatroni struct{ Host string }

func (a TellPatroni) String() string { return "reload Patroni on " + a.Host }

// ByHand implements Act.
func (a TellPatroni) ByHand(v view.View) []string {
	return []string{CommandOnHost(v, a.Host, shell.Sprintf("systemctl reload %s", v.HostOrZero(a.Host).PatroniClient().Unit))}
}

// Effects implements Act.
func (a TellPatroni) Effects(view.View) []Effect { return []Effect{ReloadsPatroni(a)} }

func (a TellPatroni) traits() ActionTraits {
	return ActionTraits{Kind: ActReloadPatroni, Host: a.Host, FilesOnly: true, Idempotent: true}
}
