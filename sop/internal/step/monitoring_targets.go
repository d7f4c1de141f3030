package step

import (
	"bytes"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// hasTarget holds when a member has a target file that names it, or when no other member has
// one.
func hasTarget(a plan.CopyTarget) plan.Condition {
	return guard.OnHost(a.Host, func(v view.View, facts host.Facts) error {
		of := plan.ScrapedMember(v, a.Member)
		p := plan.TargetPath(a.Dir, of)
		f := facts.Files[p]
		if f.Exists && (f.Problem != "" || bytes.Contains(f.Content, []byte(of.Host))) {
			return nil
		}
		if _, ok := plan.TargetTemplateMember(v, a); !ok {
			return nil
		}
		return fmt.Errorf("%s does not exist on %s", p, a.Host)
	})
}

// targetsUpdate returns the updates of the monitoring targets on infra hosts.
func targetsUpdate(v view.View, c plan.EndpointChange) (r EndpointUpdate) {
	var voters []string
	for _, m := range v.Voters() {
		if h := v.HostOf(m); !slices.Contains(c.Without, h) {
			voters = append(voters, h)
		}
	}
	voters = append(voters, c.With...)
	slices.Sort(voters)
	voters = slices.Compact(voters)
	for _, name := range plan.InfraHosts(v) {
		facts, err := view.HostFacts(v, name)
		if err != nil {
			continue
		}
		for _, dir := range v.Wanted.TargetDirs {
			r.add(view.Targets, []string{name}, unknownTargetUpdates(v, name, dir)...)
			for _, h := range voters {
				if c.AsWanted {
					r.add(view.Targets, []string{name}, moveTarget(v, name, dir, h)...)
				}
				r.add(view.Targets, []string{name}, renumberTarget(v, name, dir, h)...)
				a := plan.CopyTarget{Host: name, Dir: dir, Member: h}
				if _, ok := plan.TargetTemplateMember(v, a); ok {
					r.add(view.Targets, []string{name}, plan.Step{
						ID:    plan.StepWriteTarget,
						Title: "write the monitoring target of " + plan.ScrapedMember(v, h).Name,
						Host:  name,
						Act:   a,
						Until: hasTarget(a),
					})
				}
			}
			for _, p := range facts.Globs[view.TargetGlob(dir)] {
				if isStaleTarget(v, p, facts.Files[p], c.Without) {
					r.add(view.Targets, []string{name}, RemoveFile(plan.StepRemoveTarget, name, p, "remove the monitoring target "+path.Base(p)))
				}
			}
		}
	}
	return r
}

// unknownTargetUpdates returns placeholders for a change of targets that only root can read.
func unknownTargetUpdates(v view.View, on, dir string) []plan.Step {
	files := append([]string{dir}, v.HostOrZero(on).Facts.Globs[view.TargetGlob(dir)]...)
	return slices.Concat(
		plan.UnknownWithoutRoot(v, plan.StepWriteTarget, "write missing monitoring targets in "+dir, on, files...),
		plan.UnknownWithoutRoot(v, plan.StepRemoveTarget, "remove old monitoring targets in "+dir, on, files...),
	)
}

// moveTarget gives the target of the member on h the wanted port and name.
func moveTarget(v view.View, on, dir, h string) (steps []plan.Step) {
	in := view.InstallationOn(v, h)
	wanted := config.Scraped{Name: in.Wanted.Name, Host: h}
	to := plan.TargetPath(dir, wanted)
	for _, name := range slices.Concat([]string{in.Name}, v.RolloutOn(h).Names) {
		old := config.Scraped{Name: name, Host: h}
		from := plan.TargetPath(dir, old)
		f := v.HostOrZero(on).Facts.Files[from]
		content, err := config.TargetLike(f.Content, old, wanted)
		if err != nil { // there is no such target
			continue
		}
		text, address := string(content), view.WithoutScheme(in.Wanted.ClientURL)
		for _, port := range v.RolloutClientPorts(h) {
			text = member.ReplaceWord(text, view.AtPort(address, port), address)
		}
		write := WriteLike(f, to, []byte(text))
		steps = append(steps, OnHost(plan.StepWriteTarget, "write the monitoring target of "+wanted.Name, on,
			write, guard.HasContent(on, to, write.Content)))
		if from != to {
			return append(steps, RemoveFile(plan.StepRemoveTarget, on, from, "remove the monitoring target "+
				path.Base(from)))
		}
	}
	return steps
}

// renumberTarget gives the target of the member on h the new address of its host.
func renumberTarget(v view.View, on, dir, h string) []plan.Step {
	name := v.MemberName(h)
	file := plan.TargetPath(dir, config.Scraped{Name: name})
	f := v.HostOrZero(on).Facts.Files[file]
	for _, c := range v.AddressChangesOn(h) {
		old := config.Scraped{Name: name, Host: c.Old}
		if content, err := config.TargetLike(f.Content, old, config.Scraped{Name: name, Host: c.New}); err == nil {
			return []plan.Step{OnHost(plan.StepWriteTarget, "write the monitoring target of "+name, on,
				WriteLike(f, file, content), guard.HasContent(on, file, content))}
		}
	}
	return nil
}

// isStaleTarget reports whether a file is the target of a member that is being removed, or that
// was removed by a run from this admin host.
func isStaleTarget(v view.View, p string, f host.File, without []string) bool {
	h := config.TargetHost(f.Content)
	isOfCluster := strings.HasPrefix(path.Base(p), v.Wanted.Cluster+"-") &&
		bytes.Contains(f.Content, []byte(v.Wanted.Cluster))
	if !f.Exists || h == "" || !isOfCluster {
		return false
	}
	if slices.Contains(without, h) {
		return true
	}
	_, removed := v.Admin.Removed[h]
	_, wanted := v.Wanted.Host(h)
	return removed && !wanted && !plan.IsMemberHost(v, h)
}
