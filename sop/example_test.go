package sop_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// CompactHistory compacts the key history up to a revision.
type CompactHistory struct{ Revision int64 }

func (p CompactHistory) String() string { return fmt.Sprint("compactHistory ", p.Revision) }

// Asks makes each observation include the compacted revision; see sop.ScopeWidener.
func (p CompactHistory) Asks(scope *sop.Scope) { scope.Compacted = true }

func (p CompactHistory) Plan(v sop.View) (sop.Plan, error) {
	if !v.Linear {
		return sop.Plan{}, &sop.Refusal{Safeguard: "quorum", Found: "the cluster has no quorum"}
	}
	compacted := func(v sop.View) error {
		for _, m := range v.Voters() {
			if v.LookOf(m.ID).Compacted < p.Revision {
				return fmt.Errorf("%s has not compacted yet", m.Name)
			}
		}
		return nil
	}
	if compacted(v) == nil {
		return sop.Plan{}, nil
	}
	step := sop.Step{
		ID: sop.StepCompact, Title: "compact the history",
		Act: sop.CompactTo{Revision: p.Revision}, Until: compacted, Patience: sop.Rewriting,
	}
	return sop.Plan{Stages: []sop.Stage{{Title: "compact", Steps: []sop.Step{step}}}}, nil
}

// Plan reads nothing but its View, so a test needs no cluster.
func ExampleProcedure() {
	v := sop.View{
		Linear:  true,
		Members: []sop.Member{{ID: 1, Name: "etcd-1"}},
		Looks:   []sop.Look{{MemberID: 1, Compacted: 100}},
	}
	for _, revision := range []int64{500, 100} {
		plan, err := CompactHistory{Revision: revision}.Plan(v)
		fmt.Println("steps:", len(plan.Steps()), "error:", err)
	}
	// Output:
	// steps: 1 error: <nil>
	// steps: 0 error: <nil>
}

func ExampleRefusal() {
	_, err := CompactHistory{Revision: 500}.Plan(sop.View{})
	if refusal, ok := errors.AsType[*sop.Refusal](err); ok {
		fmt.Println(refusal.Safeguard, "-", refusal.Found)
	}
	fmt.Println("exit status", sop.ExitStatus(err, false))
	// Output:
	// quorum - the cluster has no quorum
	// exit status 3
}

// This adds a member to the cluster of pigsty.yml, over SSH. To run a procedure in a lab, take
// the Runner of scenarios.Rig.Operator.
func ExampleRunner_Do() {
	check := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	content, err := os.ReadFile("pigsty.yml")
	check(err)
	inv, err := inventory.Parse("pigsty.yml", content)
	check(err)
	group, err := inv.Group("etcd")
	check(err)
	client, err := ssh.New(ssh.Config{})
	check(err)
	defer client.Close()

	site := &sop.Site{
		Inventory: "pigsty.yml", Group: "etcd", Edit: "edit", State: ".etcdrill", PKI: "files/pki",
		Hosts: func(h inventory.Host) (host.Host, error) {
			spec, err := ssh.SpecOf(h)
			if err != nil {
				return nil, err
			}
			return client.Host(spec), nil
		},
		Now: time.Now, Random: rand.Reader, Deadlines: sop.StandardDeadlines(), Self: sop.Self(),
	}
	defer site.Close()
	certificates, _, err := site.ClientTLS(group, sop.ClientFiles{}, false)
	check(err)
	site.Dial = func(_ context.Context, endpoint string) (sop.Etcd, error) {
		return sop.DialMember(clientv3.Config{TLS: certificates}, endpoint, nil)
	}

	procedure := sop.AddMember{Host: "10.10.10.13"}
	run := sop.RunName(time.Now(), procedure)
	journal, err := site.BeginRun(run)
	check(err)
	defer journal.Close()
	progress := sop.NewTerminal(os.Stderr, false, time.Local)
	runner := sop.Runner{Site: site, Run: run, Journal: sop.Tee(journal, progress), Poll: 50 * time.Millisecond}
	result, err := runner.Do(context.Background(), procedure)
	fmt.Print(sop.Ending{Procedure: procedure, Result: result, Err: err, Now: time.Now()}.Text())
}
