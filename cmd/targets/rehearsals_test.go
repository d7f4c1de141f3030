package targets_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
)

var everySite = flag.Bool("every-site", false, "rehearse the tutorial's runbooks on each layout, and run patchHosts under Patroni")

// newSiteWalkthrough has a patchHosts that installs nothing, because a lab has no packages.
func newSiteWalkthrough(t *testing.T) walkthrough {
	if !*everySite {
		t.Skip("it takes many minutes: add -every-site")
	}
	w := newWalkthrough(t)
	source := "package ops\n\nfunc init() { upgrade = \"true\" }\n"
	require.NoError(t, os.WriteFile(filepath.Join(w.dir, "ops", "lab.go"), []byte(source), 0o600))
	return w
}

// Each example is planned, rehearsed and run on each site. All three must succeed, with one exception: on the embedded
// lab, the Patroni of a layout is a stub that may be a primary, so all three must refuse patchHosts there.
func TestExamplesAreRehearsedOnEverySite(t *testing.T) {
	w := newSiteWalkthrough(t)
	w.run(t, 0, "mage -compile team")
	type site struct {
		name, setUp string
		hasStub     bool
	}
	sites := []site{{name: "pigsty", setUp: "export INVENTORY=$(../team etcdrill lab:up -name=pigsty) ETCDCTL_PASSWORD=example\n" +
		"../team etcdrill createCluster\n../team etcdrill enableAuth"}}
	for _, l := range layout.All() {
		setUp := fmt.Sprintf("export INVENTORY=$(../team etcdrill lab:up -name=%[1]s -layout=%[1]s)", l.Name)
		sites = append(sites, site{l.Name, setUp, l.HasDatabase()})
	}
	examples := []string{"hello", "addPgUser pg-shop", "offboardPg pg-shop", "maintain -keep=1", "patchHosts"}
	for _, site := range sites {
		t.Run(site.name, func(t *testing.T) {
			t.Parallel()
			w := walkthrough{dir: filepath.Join(w.dir, site.name), env: w.env}
			require.NoError(t, os.Mkdir(w.dir, 0o700))
			t.Cleanup(func() { w.run(t, 0, "../team etcdrill lab:down -name="+site.name) })
			w.run(t, 0, site.setUp)
			for _, example := range examples {
				t.Run(example, func(t *testing.T) {
					status, verdict := 0, `(?m)^pass`
					if example == "patchHosts" && site.hasStub {
						status, verdict = 3, "refused by safeguard not-primary"
					}
					w.run(t, status, "../team "+example+" -plan")
					require.Regexp(t, verdict, w.run(t, status, "../team "+example+" -rehearse"))
					w.run(t, status, "../team "+example)
				})
			}
		})
	}
}

// The scenario's checks count the changes of the primary, and look for every acknowledged row.
func TestPatchHostsUnderPatroni(t *testing.T) {
	w := newSiteWalkthrough(t)
	copyFile(t, "testdata/patch-site.yml", w.dir)
	copyFile(t, "testdata/site.yml", w.dir)
	w.run(t, 0, "mage etcdrill scenario:run patch-site.yml -lab=container")

	t.Cleanup(func() { w.run(t, 0, "mage etcdrill lab:down") })
	w.run(t, 0, "export INVENTORY=$(mage etcdrill lab:up -inventory=site.yml -patroni=ttl=20,loop_wait=2,retry_timeout=5)")
	w.run(t, 0, "export ETCDCTL_PASSWORD=example; mage etcdrill enableAuth")
	require.Regexp(t, `(?m)^pass$`, w.run(t, 0, "mage patchHosts -rehearse -lab=container"))
}
