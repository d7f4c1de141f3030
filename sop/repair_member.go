package sop

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// RepairMember repairs members in place and keeps their data. It corrects what differs
// from the inventory and from files/pki: the peer URL in the member list, the URLs in the
// configuration, a missing or invalid configuration or binary, and the TLS files. It then restarts
// each member that needs it or does not serve. A member without a fault is left alone.
type RepairMember struct {
	Hosts []string  // inventory names
	Since time.Time // a member that needs a restart must have started after this
}

// String implements Procedure.
func (p RepairMember) String() string { return "repairMember " + strings.Join(p.Hosts, ",") }

func (p RepairMember) traits() procedureTraits {
	return procedureTraits{ignoresClients: true, recovers: true}
}

// Plan implements Procedure.
func (p RepairMember) Plan(v View) (Plan, error) {
	plan, err := revival(v, p.Hosts)
	if err != nil {
		return Plan{}, err
	}
	plan.Needs = append(plan.Needs, mayAdminister())
	for _, h := range p.Hosts {
		s := v.stateOf(h)
		conf, err := repairConfig(v, s)
		if err != nil {
			return Plan{}, err
		}
		binary, err := repairBinary(v, h)
		if err != nil {
			return Plan{}, err
		}
		tls, rereads := repairTLS(v, s)
		steps := slices.Concat(binary, repairPeerURL(v, s), conf, tls)
		// A member whose only fault is its certificate reads the new one without a restart.
		works := s.alive && s.look.Leader != 0 || len(tls) > 0 && s.unit.Active == "active"
		if len(conf) > 0 || rereads || s.staleClientURL(v) || !works && (v.Linear || !s.alive && !s.waitsForQuorum()) || !s.unit.Runs() {
			steps = append(steps, p.restart(v, s)...)
		}
		plan.Stages = append(plan.Stages, Stage{"repair " + v.MemberName(h), steps})
		if v.Linear { // one at a time
			plan.Stages = append(plan.Stages, awaitMembers(v, []string{h}))
		}
	}
	if !v.Linear {
		plan.Stages = append(plan.Stages, awaitMembers(v, p.Hosts))
	}
	return plan.ifOpen(v), nil
}

// restart restarts one member, once the files that it reads at its start are in place.
func (p RepairMember) restart(v View, s memberState) []Step {
	h := s.host
	hasReadCA := func(v View) error {
		if f := v.hostView(h).Facts; f.Files[v.layout(s.host).CA].Changed.After(f.Units[v.unit(s.host)].Since) {
			return fmt.Errorf("%s on %s was changed since etcd started", v.layout(s.host).CA, h)
		}
		return nil
	}
	done := All(startedAfter(h, p.Since), hasReadItsConf(h), hasReadCA)
	steps := readyUnit(v, h)
	var needs []Safeguard
	if v.Linear && s.alive && v.counts(s.member) && len(v.Voters()) > 1 {
		steps, needs = append(steps, handOver(h, done, quorate(), hasHeir(h))), append(needs, canRestart(h))
	}
	return append(steps, Step{ID: StepRestart, Title: "restart etcd", Host: h, Act: On{h, host.Systemctl{Verb: host.Restart, Unit: v.unit(s.host), NoBlock: true}},
		Until: done, Patience: Starting, Etcd: true, Needs: needs})
}

// repairPeerURL corrects the member list.
func repairPeerURL(v View, s memberState) []Step {
	if !s.wrongPeerURL(v) {
		return nil
	}
	needs := []Safeguard{quorate(), peerURLMoves(s.host)}
	if s.worksAsListed(v) { // the update disconnects it until its restart
		needs = append(needs, keepsQuorum([]string{s.host}))
	}
	return []Step{{ID: StepUpdatePeerURL, Title: "update the peer URL", Act: updatePeerURL{s.member.ID, s.host}, Until: isListed(s.host), Patience: Electing, Etcd: true, Needs: needs}}
}

// peerURLMoves checks that the member is a voter, and that the inventory matches the other
// members.
func peerURLMoves(name string) Safeguard {
	return Safeguard{Name: "peer-url", Show: "etcdctl member list",
		Holds: func(v View) error {
			switch s := v.stateOf(name); {
			case s.member.Learner: // before 3.6.12 an update makes it a voter
				return &Refusal{Host: name, Found: "the member is a learner", Needed: "a voter", Hint: "remove the learner and add the host again"}
			case inventoryURLMismatch(v) != "":
				return &Refusal{Host: name, Found: "no member has the peer URL that the inventory gives it; this one has " + strings.Join(s.member.PeerURLs, ","), Needed: "an inventory that describes the cluster",
					Hint: "correct the host's name, etcd_peer_port or etcd_scheme in " + v.Inventory.Path}
			}
			return nil
		}}
}

// repairConfig corrects the URLs in a member's configuration, or writes a new file if the
// present one is missing or etcd rejects it. The old file is kept as a copy.
func repairConfig(v View, s memberState) ([]Step, error) {
	h, l := s.host, v.layout(s.host)
	old := v.hostView(h).Facts.Files[l.Conf]
	var write Step
	var files []Step // files that the new settings refer to
	if problem := v.configProblem(s); problem != "" {
		if !v.Exists() {
			return nil, refuse("quorum", h, "copy "+l.Conf+" from a backup or another member, and correct its name and URLs", "%s, and the settings cannot be copied because no member answers", problem)
		}
		a := Install{Host: h, File: Conf, State: config.StateExisting, At: v.at(s.host, Conf)}
		joining := v.joiningSettings(h)
		write, files = Step{Act: a, Until: inPlace(a)}, v.provideFiles(h, joining.values, joining.from, inPlace(a))
		write.Needs = append([]Safeguard{sameSettings(h)}, plainUnit(v, a)...)
	} else if changes := v.urlChanges(h); len(changes) > 0 {
		urls := settings.Values{}
		for _, c := range changes {
			urls[c.Key] = c.New
		}
		content, err := v.installation(h).Edit(old.Content, urls)
		if err != nil {
			return nil, refuse("own-references", h, "correct the URLs by hand", "%v", err)
		}
		a := host.WriteFile{Path: l.Conf, Content: content, Owner: old.Owner, Group: old.Group, Mode: old.Mode, Secret: true}
		write = Step{Act: On{h, a}, Until: func(v View) error {
			if !bytes.Equal(v.hostView(h).Facts.Files[l.Conf].Content, content) {
				return fmt.Errorf("%s on %s has %s %s", l.Conf, h, changes[0].Key, changes[0].Old)
			}
			return nil
		}}
	} else {
		return nil, nil
	}
	write.ID, write.Title, write.Host = StepWriteConfig, "write etcd.conf", h
	return slices.Concat(files, keep(StepBackUpConfig, v, h, l.Conf, "back up the configuration"), []Step{write}), nil
}

// clusterCA checks that the CA in files/pki has signed the certificate of a member. Unlike
// sameCA, it accepts members whose own files are wrong.
func clusterCA() Safeguard {
	s := sameCA()
	s.Holds = func(v View) error {
		if v.ownCAInUse() && v.Taken.Before(pki.NotAfter(v.Admin.Signer)) {
			return nil
		}
		return &Refusal{Found: "files/pki has no valid CA that signed the certificate of any member", Needed: "the cluster's CA in files/pki", Hint: "copy files/pki from the admin host that created the cluster"}
	}
	return s
}
