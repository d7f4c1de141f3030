package version

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestTraitsBeginAndEndAtTheirReleases(t *testing.T) {
	for name, c := range map[string]struct {
		trait         Trait
		with, without []string
	}{
		"from a minor version on": {AppliesAuthStatus, []string{"3.5.0", "3.7.5", "4.0.0"}, []string{"3.4.23", "3.3.1", ""}},
		"from a patch release on": {CanBumpRevision, []string{"3.5.10", "3.6.0", "3.7.0-rc.1"}, []string{"3.4.40", "3.5.9"}},
		"a bug of one minor":      {DefragmentsUnsafely, []string{"3.5.0", "3.5.5"}, []string{"3.4.23", "3.5.6", "3.6.0", ""}},
		"a bug of single releases": {
			ListsMembersOnlyToRoot, []string{"3.4.42", "3.5.28", "3.6.9"},
			[]string{"3.4.41", "3.4.43", "3.5.27", "3.5.29", "3.6.8", "3.6.10", "3.7.9"},
		},
		"backported": {
			ListsMembersAfterLogin, []string{"3.4.42", "3.5.28", "3.6.9", "3.7.0"}, []string{"3.4.41", "3.5.27", "3.6.8"},
		},
		"early progress":   {ReportsProgressEarly, []string{"3.4.30", "3.5.12"}, []string{"3.4.31", "3.5.13", "3.6.0"}},
		"missed deletions": {DropsCompactedDeletes, []string{"3.4.35", "3.5.17"}, []string{"3.4.36", "3.5.18", "3.6.0"}},
		"ended in two minors": {
			RequiresAllConnected, []string{"", "3.4.40", "3.5.29", "3.6.10"}, []string{"3.5.30", "3.6.11", "3.7.0"},
		},
	} {
		for _, release := range slices.Concat(c.with, c.without) {
			assert.Equal(t, slices.Contains(c.with, release), Etcd(release).Has(c.trait), "%s: %q", name, release)
		}
	}
	assert.True(t, Etcd("3.4.23").Lacks(HasEtcdutl))
	assert.False(t, Etcd("").Lacks(HasEtcdutl), "nothing is known of an unknown version")
	assert.False(t, Etcd("").IsKnownToHave(ReportsProgressEarly))
	assert.Contains(t, Etcd("3.5.0").RemovedSettings(), "next-cluster-version-compatible")
	assert.Equal(t, "3.5.10", CanBumpRevision.Since().String())
	assert.Equal(t, "3.5.6", DefragmentsUnsafely.FixedFor(Etcd("3.5.2")).String())
	assert.Equal(t, "3.5.37", Etcd("3.5.31").NextUpgrade().String())
	assert.Equal(t, "3.6.18", Etcd("3.5.32").NextUpgrade().String())
}

func TestEveryTraitIsInARow(t *testing.T) {
	for trait := range DropsCompactedDeletes + 1 {
		assert.NotZero(t, trait.Since(), "trait %d", trait)
	}
}

func TestANewMinorVersionNeedsOneRow(t *testing.T) {
	newest := etcdMinors[len(etcdMinors)-1].Tested
	next := newest.AddMinors(1)
	assert.False(t, next.IsSupported())

	before := etcdMinors
	t.Cleanup(func() { etcdMinors = before })
	etcdMinors = append(slices.Clone(before), EtcdMinor{Tested: next})

	assert.True(t, next.IsSupported())
	assert.Equal(t, next, newest.NextUpgrade())
	assert.Contains(t, UpgradeTargets(), newest.Line()+" or "+next.Line())
	assert.Contains(t, next.RemovedSettings(), "enable-v2")
	assert.True(t, next.Has(CanBumpRevision))
	assert.False(t, next.Has(ListsMembersOnlyToRoot))
	assert.False(t, next.Introduces(FailsOnOldLogEntries))
}
