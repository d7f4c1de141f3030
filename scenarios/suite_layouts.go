package scenarios

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/layout"
)

// layoutRows returns the scenarios that run procedures on clusters that other tools installed.
func layoutRows() (rows []Scenario) {
	inPR := []string{"layout-kubespray-add", "layout-debian-restore"}
	formerKept := Inspection{"former-data-kept", func(ctx context.Context, ev *evidence) error { return ev.keptAside(ctx, ev.intended) }}
	for _, l := range layout.All() {
		healthy := completes().then("status -check")
		for _, sc := range []Scenario{
			{Name: "status", Procedure: "status -check", Quiet: true},
			{Name: "add", Start: grows(), Procedure: addSpare, Ending: healthy},
			{Name: "remove", Procedure: removeThird, Ending: healthy},
			{Name: "restart", Procedure: "restart", Ending: healthy},
			{Name: "rotate", Procedure: "rotateCerts", Ending: healthy},
			{Name: "restore", Procedure: "snapshot DIR/s.db", Quiet: true, Inspections: []Inspection{keeps(10), formerKept},
				Strikes: []Strike{from(fault.Write(10)), lasts(afterwards(), fault.Crash(fault.Voters))},
				Ending:  completes().then("restore DIR/s.db -confirm=CONSENT", "status -check")},
		} {
			if sc.Name == "rotate" && !l.TLS() {
				continue
			}
			sc.Name, sc.Suites, sc.Start.Layout = "layout-"+l.Name+"-"+sc.Name, []string{"layouts"}, l.Name
			if sc.Tier = Nightly; slices.Contains(inPR, sc.Name) {
				sc.Tier = PR
			}
			sc.Inspections = append(sc.Inspections, Inspection{"like-siblings", likeSiblings})
			rows = append(rows, sc)
		}
	}
	return rows
}

// installLayout is the first invocation of a scenario with a layout.
func installLayout(ctx context.Context, s *executor, _ Outcome) error {
	err := s.rig.installLayout(ctx)
	if first := s.rig.layout.Members[0]; err == nil {
		s.model, err = s.rig.layout.Describe(ctx, s.rig.backend.Host(first.Address), first)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errLab, err)
	}
	membersOfInventory(&s.evidence, nil)
	s.installedID, err = s.clusterID(ctx)
	return err
}

// likeSiblings checks that every member has the name and the URLs that the layout gives its
// host, and is installed as the first member was at the start.
func likeSiblings(ctx context.Context, ev *evidence) error {
	var errs []error
	for _, name := range ev.intended {
		h, _ := ev.rig.layout.Host(name)
		found, err := ev.rig.layout.Describe(ctx, ev.rig.backend.Host(name), h)
		if err != nil {
			return fmt.Errorf("%w: inspect %s: %w", errLab, name, err)
		}
		differences := found.Differences(ev.model)
		switch m, listed, err := ev.member(ctx, name); {
		case err != nil:
			return err
		case !listed:
			differences = append(differences, "no member has the peer URL "+h.PeerURL)
		case m.Name != h.Member || !slices.Equal(m.ClientURLs, []string{h.ClientURL}):
			differences = append(differences, fmt.Sprintf("it is %s at %v, expected %s at %s", m.Name, m.ClientURLs, h.Member, h.ClientURL))
		}
		if len(differences) > 0 {
			errs = append(errs, fmt.Errorf("the member on %s differs from the layout: %s", name, strings.Join(differences, "; ")))
		}
	}
	return errors.Join(errs...)
}
