package procedure

import (
	"fmt"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// CreateCluster and Restore share these steps: both start the members of a new cluster, its founders,
// at once.

func refuseEmptyGroup(v view.View) error {
	return &plan.Refusal{
		Safeguard: safeguard.InventorySound,
		Found:     fmt.Sprintf("group %s has no hosts", v.Wanted.Name),
		Hint:      advice.Say("add hosts to that group in the inventory"),
	}
}

func newCertSafeguards(v view.View) []plan.Safeguard {
	hosts := guard.ReachableHostNames(v)
	return []plan.Safeguard{guard.CertificatesProvided(hosts...), guard.CertNamesFree(hosts...)}
}

// createCA returns the step that creates the CA, if the cluster uses TLS.
func createCA(v view.View) []plan.Step {
	if !usesTLS(v) {
		return nil
	}
	return []plan.Step{{
		ID:    plan.StepMakeCA,
		Title: "create the CA",
		Needs: []plan.Safeguard{caForCreate()},
		Act:   plan.MakeCA{},
		Until: hasCA,
	}}
}

func usesTLS(v view.View) bool { return v.LayoutOn(view.AnyHost).TLS }

func hasCA(v view.View) error {
	if v.Admin.CA == "" {
		return fmt.Errorf("there is no CA in files/pki")
	}
	return nil
}

// writeFounderConf writes the etcd.conf of a member of a new cluster, unless that cluster has formed.
func writeFounderConf(v view.View, h, token string, formed plan.Condition) plan.Step {
	conf := plan.Install{
		Host:  h,
		File:  view.Conf,
		State: config.StateNew,
		Token: token,
		At:    v.CustomPath(h, view.Conf),
	}
	return writeConf(v, h, conf, plan.AnyOf(formed, guard.FileInstalled(conf)))
}

// skipIf returns the steps, each of which also counts as done when done holds.
func skipIf(done plan.Condition, steps ...plan.Step) []plan.Step {
	for i := range steps {
		steps[i].Until = plan.AnyOf(done, steps[i].Until)
	}
	return steps
}

// waitForCluster waits until the cluster has formed and has a leader, and any further conditions hold.
func waitForCluster(formed plan.Condition, also ...plan.Condition) plan.Step {
	return plan.Step{
		ID:           plan.StepWaitCluster,
		Title:        "wait until the cluster has formed",
		Until:        plan.All(formed, guard.HasLeader, plan.All(also...)),
		Patience:     plan.Starting,
		WaitsForEtcd: true,
	}
}

func setStateExisting(v view.View, h string, formed plan.Condition) plan.Step {
	edit := plan.Refresh{Host: h, File: view.Conf, At: v.CustomPath(h, view.Conf)}
	return plan.Step{
		ID:    plan.StepSetStateExisting,
		Title: "set initial-cluster-state to existing",
		Host:  h,
		Act:   edit,
		Until: plan.All(formed, guard.EndpointsCurrent(edit)),
	}
}

func recordClusterID(id uint64) plan.Step {
	return plan.Step{
		ID:    plan.StepRecordClusterID,
		Title: "record the cluster ID",
		Act:   plan.Remember{},
		Until: step.ClusterIDRecorded(id),
	}
}

// formedAsWanted holds when exactly the inventory's hosts are voters and they answer. An
// unreachable host counts as a member and does not have to answer.
func formedAsWanted(v view.View) error { return formedOn(v, guard.ReachableHosts(v)) }

// formedAs holds when the cluster answers on the given hosts with the expected ID.
func formedAs(id uint64, hosts []inventory.Host) plan.Condition {
	return func(v view.View) error {
		if v.ClusterID() != id {
			return fmt.Errorf("cluster %s does not answer yet", view.ID(id))
		}
		return formedOn(v, hosts)
	}
}

func formedOn(v view.View, hosts []inventory.Host) error {
	for _, h := range hosts {
		if err := guard.MemberAnswers(h.Name)(v); err != nil {
			return err
		}
		if err := guard.IsVoter(h.Name)(v); err != nil {
			return err
		}
	}
	if n := len(v.Members); n != len(v.Wanted.Hosts) {
		return fmt.Errorf("the cluster has %d members, but the inventory has %d hosts", n, len(v.Wanted.Hosts))
	}
	return nil
}
