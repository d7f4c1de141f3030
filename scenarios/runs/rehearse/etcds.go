package rehearse

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/container/image"
	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// twinEtcds are the etcd binaries of a twin.
type twinEtcds struct {
	paths    map[string]string // by version
	standIn  map[string]string // for each of production's versions, the one that the twin runs
	warnings []string
}

// etcdsFor builds production's etcd versions and the targets of upgrades, if there are any. A
// version of production that cannot be built is replaced by the nearest that can. An upgrade
// needs its own target, and must start from production's minor version.
func etcdsFor(ctx context.Context, cache string, log io.Writer, production, targets []string) (e twinEtcds, err error) {
	e.standIn = map[string]string{}
	if e.paths, err = rig.Etcds(ctx, cache, log, targets...); err != nil {
		return e, err
	}
	for _, version := range slices.Compact(slices.Sorted(slices.Values(production))) {
		var failed error
		for _, candidate := range append([]string{version}, standInsFor(version, cmp.Or(targets...))...) {
			built, err := rig.Etcds(ctx, cache, log, candidate)
			if err == nil {
				maps.Copy(e.paths, built)
				e.standIn[version] = candidate
				break
			}
			failed = cmp.Or(failed, err)
		}
		switch runs := e.standIn[version]; {
		case runs == "" && !image.IsRelease(version):
			return e, fmt.Errorf("labs have no etcd %s, so an upgrade from it cannot be rehearsed; use -plan for a dry run: %w", version, failed)
		case runs == "" || ctx.Err() != nil:
			return e, fmt.Errorf("the twin needs production's etcd %s: %w", version, cmp.Or(ctx.Err(), failed))
		case runs != version:
			warning := fmt.Sprintf("production's etcd %s: it could not be built here, so the lab runs %s (%v)", version, runs, failed)
			fmt.Fprintln(log, "warning: "+warning)
			e.warnings = append(e.warnings, warning)
		}
	}
	return e, nil
}

// ListOf returns a list with the text, or nil if the text is empty.
func ListOf(text string) []string {
	if text == "" {
		return nil
	}
	return []string{text}
}

// standInsFor returns the versions to try in place of one, the nearest first.
func standInsFor(version, upgradeTo string) []string {
	number := func(v string) int {
		var major, minor, patch int
		_, _ = fmt.Sscanf(v, "%d.%d.%d", &major, &minor, &patch) // what is missing counts as zero
		return major<<30 | minor<<20 | patch
	}
	distance := func(v string) int { return max(number(v)-number(version), number(version)-number(v)) }
	minor := version[:strings.LastIndex(version, ".")+1]
	near := slices.DeleteFunc(image.Versions(), func(v string) bool {
		return v == version || upgradeTo != "" && (v == upgradeTo || !strings.HasPrefix(v, minor))
	})
	slices.SortStableFunc(near, func(a, b string) int { return distance(a) - distance(b) })
	if near = near[:min(len(near), 1)]; upgradeTo != "" {
		return near
	}
	return slices.Compact(append(near, machine.EmbeddedVersion()))
}
