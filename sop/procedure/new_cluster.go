package procedure

import (
	"fmt"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// CreateCluster and Restore share these steps: both start the members of a new cluster, its founders,
// at once.

// RefuseEmptyGroup refuses a new cluster without hosts.
func RefuseEmptyGroup(v view.View) error {
	return &plan.Refusal{
		Safeguard: safeguard.InventorySound,
		Found:     fmt.Sprintf("group %s has no hosts", v.Wanted.Name),
		Hint:      advice.Say("add hosts to that group in the inventory"),
	}
}

// NewCertSafeguards must hold before the members of a new cluster get certificates.
func NewCertSafeguards(v view.View) []plan.Safeguard {
	hosts := guard.ReachableHostNames(v)
	return []plan.Safeguard{guard.CertificatesProvided(hosts...), guard.CertNamesFree(hosts...)}
}

// CreateCA returns the step that creates the CA, if the cluster uses TLS.
func CreateCA(v view.View) []plan.Step {
	if !UsesTLS(v) {
		return nil
	}
	return []plan.Step{{
		ID:    plan.StepMakeCA,
		Title: "create the CA",
		Needs: []plan.Safeguard{CaForCreate()},
		Act:   plan.MakeCA{},
		Until: hasCA,
	}}
}

// UsesTLS reports whether a new member would use TLS.
func UsesTLS(v view.View) bool { return v.LayoutOn(view.AnyHost).TLS }

func hasCA(v view.View) error {
	if v.Admin.CA == "" {
		return fmt.Errorf("there is no CA in files/pki")
	}
	return nil
}

// WriteFounderConf writes the etcd.conf of a member of a new cluster, unless that cluster has formed.
func WriteFounderConf(v view.View, h, token string, formed plan.Condition) plan.Step {
	conf := plan.Install{
		Host:  h,
		File:  view.Conf,
		State: config.StateNew,
		Token: token,
		At:    v.CustomPath(h, view.Conf),
	}
	return WriteConf(v, h, conf, plan.AnyOf(formed, guard.FileInstalled(conf)))
}

// SkipIf returns the steps, each of which also counts as done when done holds.
func SkipIf(done plan.Condition, steps ...plan.Step) []plan.Step {
	for i := range steps {
		steps[i].Until = plan.AnyOf(done, steps[i].Until)
	}
	return steps
}

// WaitForCluster waits until the cluster has formed and has a leader, and any further conditions hold.
func WaitForCluster(formed plan.Condition, also ...plan.Condition) plan.Step {
	return plan.Step{
		ID:           plan.StepWaitCluster,
		Title:        "wait until the cluster has formed",
		Until:        plan.All(formed, guard.HasLeader, plan.All(also...)),
		Patience:     plan.Starting,
		WaitsForEtcd: true,
	}
}

// SetStateExisting returns the step that keeps a founding member from founding another cluster after a loss of its data.
func SetStateExisting(v view.View, h string, formed plan.Condition) plan.Step {
	edit := plan.Refresh{Host: h, File: view.Conf, At: v.CustomPath(h, view.Conf)}
	return plan.Step{
		ID:    plan.StepSetStateExisting,
		Title: "set initial-cluster-state to existing",
		Host:  h,
		Act:   edit,
		Until: plan.All(formed, guard.EndpointsCurrent(edit)),
	}
}

// RecordClusterID returns the step that makes the admin host remember a new cluster.
func RecordClusterID(id uint64) plan.Step {
	return plan.Step{
		ID:    plan.StepRecordClusterID,
		Title: "record the cluster ID",
		Act:   plan.Remember{},
		Until: step.ClusterIDRecorded(id),
	}
}

// FormedAs holds when the cluster answers on the given hosts with the expected ID.
func FormedAs(id uint64, hosts []inventory.Host) plan.Condition {
	return func(v view.View) error {
		if v.ClusterID() != id {
			return fmt.Errorf("cluster %s does not answer yet", view.ID(id))
		}
		return FormedOn(v, hosts)
	}
}

// FormedOn returns an error unless the members on some hosts have formed their cluster.
func FormedOn(v view.View, hosts []inventory.Host) error {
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

// ClientsAreAccepted is the safeguard that has some results of RefuseRejectedClient.
func ClientsAreAccepted(refusals plan.RefusalList) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.ClientsAccepted, func(view.View) error { return refusals.OrElse(nil) }))
}

// RefuseRejectedClient refuses a new cluster that would lock a client out.
func RefuseRejectedClient(host, file, why, hint string) *plan.Refusal {
	return &plan.Refusal{
		Host:   host,
		Found:  "the new cluster would reject the client with " + file + ": " + why,
		Needed: "a cluster that accepts its clients",
		Hint:   advice.Say(hint),
	}
}

// CaExpiryWarnings warns if the CA expires soon, because the new cluster's certificates expire with
// it.
func CaExpiryWarnings(v view.View) []advice.Note {
	ends := pki.NotAfter(v.Admin.Signer)
	if v.Admin.Signer == nil || !v.LayoutOn(view.AnyHost).TLS || ends.Sub(v.Taken) >= guard.MinCertValidity {
		return nil
	}
	expires := advice.Notef("the CA expires at %s, and the new certificates expire with it", ends.Format(time.RFC3339))
	return []advice.Note{expires.Advise("; once the cluster is running, rotate the CA: %s", advice.RotateCA(view.Trust))}
}

// CaForCreate allows a CA to be created only if no host has one. Otherwise the CA in files/pki
// must be the one that the members use.
func CaForCreate() plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.CA,
		Show: show.Shell("ls -l %s/ca", show.PKIDir()),
		Holds: func(v view.View) error {
			if !v.LayoutOn(view.AnyHost).TLS {
				return nil
			}
			if v.Admin.CAProblem != "" {
				return &plan.Refusal{
					Found:  v.Admin.CAProblem,
					Needed: "a valid CA in files/pki, or none at all",
					Hint:   advice.Say("correct the files, or copy files/pki from the admin host that created the CA"),
				}
			}
			if ends := pki.NotAfter(v.Admin.Signer); v.Admin.Signer != nil && !v.Taken.Before(ends) {
				return &plan.Refusal{
					Found: "the CA in files/pki expired at " +
						ends.Format(time.RFC3339) + ", and all certificates expired with it",
					Needed: "a CA that has not expired",
					Hint: advice.Say("renew it with its existing key: %s; "+
						"to see how to install it on existing members: %s",
						advice.RotateCA(plan.RenewCAPhase), advice.Status()),
				}
			}
			onHost := guard.CheckCAOn
			if v.Admin.CA == "" {
				onHost = noCAOn
			}
			var hidden error
			for _, h := range v.Wanted.Hosts {
				if err := onHost(v, h.Name); plan.IsHiddenError(err) {
					hidden = err
				} else if err != nil {
					return err
				}
			}
			return hidden
		},
	}
}

// noCAOn checks that a host has no CA certificate yet, so that a CA may be created. Pigsty
// installs its CA on all hosts, with or without etcd, and Patroni uses it to connect to etcd.
func noCAOn(v view.View, name string) error {
	hv, _ := v.Host(name)
	for _, path := range []string{v.LayoutOn(name).CA, config.InfraCAPath} {
		if err := view.CheckReadableOn(v, name, path); err != nil {
			return err
		}
		if hv.Facts.Files[path].Exists {
			return &plan.Refusal{
				Host:   name,
				Found:  "the host has the CA certificate " + path + ", but there is no CA in files/pki",
				Needed: "the CA that signed this host's certificates",
				Hint: advice.Say("copy files/pki from the admin host that set up this host. "+
					"If the CA is permanently lost, move "+path+" away on every host; ").
					Add("then run %s. It creates a new CA, which all clients must trust",
						advice.Run(advice.TargetCreateCluster)),
			}
		}
	}
	return nil
}

// PortsFree requires that no process other than the host's own etcd listens on etcd's ports.
func PortsFree(name string) plan.Safeguard {
	return plan.Check(safeguard.PortsFree, guard.OnHost(name, func(v view.View, facts host.Facts) error {
		if facts.Units[v.UnitName(name)].Runs() {
			return nil
		}
		spec := v.Spec(name)
		for _, port := range []int{spec.ClientPort, spec.PeerPort} {
			if by, taken := facts.Ports[port]; taken {
				return &plan.Refusal{
					Host: name,
					Found: fmt.Sprintf("port %d is in use by %s (address already in use), "+
						"and %s is not running", port, by, v.UnitName(name)),
					Needed: "free client and peer ports",
					Hint:   advice.Say("stop the process that listens on the port"),
				}
			}
		}
		return nil
	}))
}
