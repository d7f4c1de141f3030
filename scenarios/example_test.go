package scenarios_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"time"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios"
	"github.com/etcdrill/etcdrill/sop"
)

// A scenario adds a member while the leader is cut off from the others.
func ExampleScenario() {
	faults, err := scenarios.ParseFaults("isolate:leader@promote+3s", "addMember")
	if err != nil {
		log.Fatal(err)
	}
	sc := scenarios.Scenario{
		Name:      "add-while-the-leader-is-isolated",
		Start:     scenarios.Start{Spares: 1},
		Procedure: "addMember 10.10.10.13",
		Strikes:   faults,
		// It may stop with status 1 or 4. The same command must then succeed.
		Ending: scenarios.Ending{Statuses: []int{0, 1, 4}, Then: []string{"AGAIN"}},
	}
	fmt.Println("errors:", sc.Check())
	fmt.Println("it", sc.Ending)
	// Output:
	// errors: <nil>
	// it completes or stops, then the same command again
}

func ExampleParseFaults() {
	faults, err := scenarios.ParseFaults("pause:leader@restart#2+3s,crash:follower", "restart")
	if err != nil {
		log.Fatal(err)
	}
	for _, f := range faults {
		fmt.Printf("%s: %s\n", f.At, f.Fault)
	}
	// Output:
	// before "restart" (2): pause leader
	// before the procedure: crash follower
}

// A Strike can also start inside a step. Check finds a step that the command does not have.
func ExampleStrike() {
	strike := scenarios.Strike{
		At:    scenarios.At{Step: string(sop.StepPromote), State: scenarios.Applied},
		Fault: fault.Pause(fault.Leader),
		For:   3 * time.Second,
	}
	for _, command := range []string{"addMember 10.10.10.13", "moveLeader"} {
		sc := scenarios.Scenario{Name: "paused", Procedure: command, Strikes: []scenarios.Strike{strike}}
		fmt.Println(sc.Check())
	}
	// Output:
	// <nil>
	// scenario paused: pause leader: procedure moveLeader has no step "promote"; it has transfer-leader
}

// This runs a scenario with a check of its own on a real cluster. It needs etcdrill on the PATH.
func ExampleRunSuite() {
	etcdrill, err := exec.LookPath("etcdrill")
	if err != nil {
		log.Fatal(err)
	}
	dir, err := os.MkdirTemp("", "runs")
	if err != nil {
		log.Fatal(err)
	}
	writable := scenarios.NewInspection("writable", func(ctx context.Context, c *scenarios.Cluster) error {
		_, err := c.Client().Put(ctx, "/payments/ready", "yes")
		return err
	})
	sc := scenarios.Scenario{Name: "move-the-leader", Procedure: "moveLeader", Inspections: []scenarios.Inspection{writable}}

	res, err := scenarios.RunSuite(context.Background(), scenarios.SuiteSpec{
		PlaySpec: scenarios.PlaySpec{Executable: etcdrill, Root: dir, Out: dir},
		Source:   &scenarios.SuiteSource{Scenarios: []scenarios.Scenario{sc}},
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(res.Verdict, res.Results[0].Reasons, "- the report is in", res.Results[0].Dir)
}
