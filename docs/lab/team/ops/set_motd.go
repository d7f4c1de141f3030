package ops

import (
	"errors"

	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/host"
)

const motdFile, motd = "/etc/motd", "This host runs etcd. Stop it with etcdrill stopMember.\n"

var SetMotd = sop.Target{
	Name:       "setMotd",
	Summary:    "writes the message of the day on the members' hosts",
	Steps:      []sop.StepID{"write-motd"},
	Files:      []string{motdFile},
	Safeguards: []sop.TargetSafeguard{{Name: "three-voters", Risk: "a cluster for tests gets the message"}},
	Build:      func(sop.TargetCall) (sop.Procedure, error) { return setMotd{}, nil },
}

type setMotd struct{}

func (setMotd) String() string { return "setMotd" }

func (setMotd) Plan(v sop.View) (sop.Plan, error) {
	plan := sop.Plan{Needs: []sop.Safeguard{{Name: "three-voters", Holds: hasThreeVoters}}}
	for _, h := range v.Wanted.Hosts {
		write := host.WriteFile{Path: motdFile, Content: []byte(motd), Owner: "root", Group: "root", Mode: 0o644}
		step := sop.Step{
			ID:    "write-motd",
			Title: "write " + motdFile,
			Host:  h.Name,
			Act:   sop.On{Host: h.Name, Act: write},
			Until: hasMotd(h.Name),
		}
		if step.Until(v) != nil {
			plan.Stages = append(plan.Stages, sop.Stage{Title: "update " + h.Name, Steps: []sop.Step{step}})
		}
	}
	return plan, nil
}

func hasMotd(name string) sop.Condition {
	return func(v sop.View) error {
		if h, _ := v.Host(name); string(h.Facts.Files[motdFile].Content) != motd {
			return errors.New("the host is not known to have the message")
		}
		return nil
	}
}

func hasThreeVoters(v sop.View) error {
	if len(v.Voters()) < 3 {
		return errors.New("the cluster has fewer than three voters")
	}
	return nil
}
