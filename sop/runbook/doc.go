// Package runbook turns a list of steps into a command with etcdrill's safeguards, dry run, rehearsal, lock
// and journal.
//
//	var PatchHosts = runbook.New("patchHosts", "patches and reboots the members' hosts", func(r *runbook.Runbook) {
//		for _, host := range r.Members() {
//			r.SwitchOver(host)
//			r.WhileStopped(host, func() {
//				r.Shell("patch", host, "dnf -y upgrade --exclude='etcd*,postgresql*'")
//				r.Reboot(host)
//			})
//		}
//	})
//
// Register it in an init function of your magefile, and in one of each test package that runs it. The packages
// cli and etcdtest are in github.com/etcdrill/etcdrill/cmd.
//
//	func init() { cli.Register(ops.PatchHosts) }
//
//	mage patchHosts -plan       # a dry run: it shows the steps and makes the checks
//	mage patchHosts -rehearse   # on a twin in a lab; add -fault=crash:follower@patch for a fault at a step
//	mage patchHosts
//
// The help lists it. For "mage -l", generate a function with cli.Magefile. To test it:
//
//	func TestResumes(t *testing.T) { etcdtest.KillAtEachStep(t, "patchHosts") }
//
// # The function only lists steps
//
// A method such as Shell adds a step to a list, and runs nothing. The steps run afterwards, in order, up to the
// first that fails. etcdrill calls your function several times: when the program starts, with made-up arguments
// and answers, to learn the arguments, step IDs and safeguards; and in every run and dry run. So it must change
// nothing, and list the same steps for the same arguments and answers. Put all work into steps.
//
// A mistake, such as an unknown host or two steps with one ID, ends the command with status 2 before the first
// change, and names your line. A refusal before the first change has status 3, also with -plan and -rehearse.
//
// # Resuming
//
// The admin host records each step, and the answers to the questions, in .etcdrill beside the inventory. After a
// failure or a kill, the same command continues. The step that was under way runs again, so each step must be
// safe to repeat, or be marked with [Step.Once]. A run that finishes forgets its record.
//
// A run refuses to continue with other arguments or steps, on another cluster or admin host, or after more
// than a day. The refusal names the way out, which is a value of the option -resume:
//
//	continue      go on, although the record or the result of a step with Once is old
//	repeat-step   run the step that was under way again, although it is marked with Once
//	skip-step     take that step as done
//	start-over    forget the record, and begin at the first step
//	abandon       forget the record, and run only the steps of Finally; give the run's own arguments
//	forget        delete the record, and take no step
//
// Starting over and abandoning first start a member that the runbook has left stopped.
//
// # Rehearsals
//
// A twin has the hosts and the versions of etcd that the steps name, production's users and roles, and the names of
// the keys that the steps, checks and questions name.
// It has no value and no password of production. So a required check that depends on values gets production's
// answer, and a wait for keys is left out. Its snapshots and password files stay in the lab. The default lab has
// only basic programs and no PostgreSQL; for apt or Patroni, add -lab=container.
//
// docs/lab/runbooks.md is a tutorial, and docs/lab/team is a module to copy.
package runbook
