package remedy

import (
	"path"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// WithRenamedData makes the remedy of a finding one of two choices, if members lack their data
// only because it has another name. Only the administrator knows why it was renamed.
func WithRenamedData(v view.View, f advice.Finding) advice.Finding {
	var places []string
	var renames []advice.Command
	for _, s := range v.MemberStates() {
		if renamed, found := renamedDataOf(v, s); found {
			places = append(places, renamed+" on "+s.Host)
			renames = append(renames, renameBack(s, renamed)...)
		}
	}
	if len(places) == 0 {
		return f
	}
	f.Message += "; there is renamed data in " + strings.Join(places, ", ")
	f.Advise(advice.Choices{{
		Keeps:    "the renamed data",
		Loses:    "nothing, if those are the members' last directories and not older backups",
		Commands: append(renames, advice.StatusAsRoot()),
	}, {
		Keeps:    "only the other copies",
		Loses:    f.Remedy().Loses,
		Commands: f.Commands(),
		OnlyIf:   f.Condition(),
	}})
	f.Advise(advice.Do())
	return f
}

// renamedDataOf returns the last directory such as member.bak of a member that has no data.
func renamedDataOf(v view.View, s view.MemberState) (string, bool) {
	dataDir := v.Spec(s.Host).DataDir
	names := member.RenamedData(v.HostOrZero(s.Host).Facts.Dirs[dataDir])
	if s.Data != view.DataMissing || len(names) == 0 {
		return "", false
	}
	return path.Join(dataDir, names[len(names)-1]), true
}

func renameBack(s view.MemberState, renamed string) (commands []advice.Command) {
	if s.Unit.Runs() {
		commands = append(commands, advice.Run(advice.TargetStopMember, s.Host))
	}
	move := shell.Join("mv", "--backup=numbered", "-T", renamed, path.Join(path.Dir(renamed), "member"))
	return append(commands, advice.RunOnHost(s.Host, move))
}
