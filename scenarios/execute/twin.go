package execute

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/view"
)

// BuildTwin builds the twin, and sets what the executor expects of it.
func BuildTwin(t *rig.CapturedTwin) Action {
	return Action{Name: "build the twin", Do: func(ctx context.Context, ex *Executor) error {
		ex.Progress("building the twin")
		ex.Damage = judge.DamageOf(t, ex.Rig)
		if ex.Postgres != nil {
			t.LeaveToPostgres(ex.Summary)
		}
		err := t.BuildOn(ctx, ex.Rig)
		for _, text := range t.Unlike {
			if !slices.Contains(ex.Summary.Unknown, text) && !slices.Contains(t.Limits, text) {
				ex.Summary.Unknown = append(ex.Summary.Unknown, text)
			}
		}
		if err != nil {
			return fmt.Errorf("%w: %w", rig.ErrInfrastructure, err)
		}
		adoptTwin(ctx, t, ex)
		return nil
	}}
}

func adoptTwin(ctx context.Context, t *rig.CapturedTwin, ex *Executor) {
	ex.Members, ex.lastChange = t.AddressesIn(ex.Rig, t.Members()), time.Now()
	ex.InventoryMayDiffer = rig.CheckInventoryLists(ex.Rig.Inventory(), ex.Rig.Group, rig.MapHosts(ex.Members, ex.Rig.ListedAs)) != nil
	if ex.user = ""; t.Auth && t.Admin.Login {
		ex.logIn(rig.RootUser)
	} else if t.Auth {
		ex.user = rig.RootUser
	}
	ex.NoteFailedChecks(ctx, t.Healthy())
}

// RestoreInvocation restores a snapshot into a twin. It waives safeguards such as living-quorum,
// because the twin is healthy while production would have no live quorum.
func RestoreInvocation(name string, data *view.Saved) Invocation {
	args := []string{"restore", data.Path, "-waive=snapshot-checksum"} // a twin has nothing to lose
	return Invocation{Args: append(rig.WithWaivers(args, "living-quorum", "snapshot-cluster", "unfenced", "versions", "postgres-leader"), "-confirm=CONSENT"), Name: name, MayRefuse: true}
}

// installLayout is the first step of a scenario with a layout.
func installLayout(ctx context.Context, ex *Executor) error {
	err := ex.Rig.InstallLayout(ctx)
	if first := ex.Rig.Layout.Members[0]; err == nil {
		ex.FirstInstallation, err = ex.Rig.Layout.Describe(ctx, ex.Rig.Backend.Host(first.Address), first)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", rig.ErrInfrastructure, err)
	}
	judge.MembersOfInventory(&ex.Evidence, nil)
	if err := ex.WaitForRecovery(ctx, false); err != nil {
		return fmt.Errorf("%w: %w", rig.ErrInfrastructure, err)
	}
	ex.lastChange = time.Now()
	ex.installedID, err = ex.clusterID(ctx)
	return err
}

// InstallInventory returns the action that installs the user's inventory in the lab, after the twin has
// production's members. From then on, inventory and members may differ, as they do in production.
func InstallInventory(content []byte) Action {
	return Action{Name: "install the inventory", Do: func(_ context.Context, ex *Executor) error {
		if err := ex.Rig.Backend.SetInventory(content); err != nil {
			return fmt.Errorf("copy production's inventory to the twin: %w", err)
		}
		ex.InventoryMayDiffer = rig.CheckInventoryLists(ex.Rig.Inventory(), ex.Rig.Group, ex.Members) != nil
		return nil
	}}
}
