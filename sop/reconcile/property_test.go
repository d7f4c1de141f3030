package reconcile_test

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

var pairs = flag.Int("pairs", 12, "how many random pairs of inventories to try; each has its number as its seed")

// A wish is a random inventory. An empty value is an absent variable.
type wish struct {
	members                                []int
	version, timeout, port, data, password string
}

func randomWish(r *rand.Rand, hosts []int) wish {
	pick := func(values ...string) string { return values[r.IntN(len(values))] }
	w := wish{members: slices.Sorted(slices.Values(hosts))}
	w.version = pick("", "", "3.6.16", "3.7.3")
	w.timeout = pick("", "1000", "2000")
	w.port = pick("", "", "2379", "12379")
	w.data = pick("", "", "/data/etcd", "/srv/etcd")
	w.password = pick("", "", fake.Secret, "second")
	return w
}

func (s *site) wantsAll(w wish) {
	var lines []string
	for _, variable := range [][2]string{
		{"etcd_version", w.version}, {"etcd_election_timeout", w.timeout}, {"etcd_port", w.port},
		{"etcd_data", w.data}, {"etcd_root_password", w.password},
	} {
		if variable[1] != "" {
			lines = append(lines, variable[0]+": "+variable[1])
		}
	}
	s.wants(w.members, lines...)
}

// randomPair keeps each member with a chance of three in four, and adds up to two hosts.
func randomPair(r *rand.Rand) (first, second wish) {
	size := 3 + r.IntN(3)
	hosts := []int{1, 2, 3, 4, 5, 6, 7}
	kept := slices.DeleteFunc(slices.Clone(hosts[:size]), func(seq int) bool { return seq != 2 && r.IntN(4) == 0 })
	return randomWish(r, hosts[:size]), randomWish(r, append(kept, hosts[size:size+r.IntN(3)]...))
}

func TestRandomPairsOfInventories(t *testing.T) {
	testenv.Slow(t)
	var reached, refused int
	for seed := range *pairs {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			first, second := randomPair(rand.New(rand.NewPCG(uint64(seed), 0)))
			t.Logf("from %+v to %+v", first, second)
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				s := &site{Rig: g, mayCreate: true}
				s.Runs("3.6.16")
				for _, m := range s.World.Machines { // a cluster with authentication is made with etcdutl
					m.Programs[fake.UtilityPath] = cmp.Or(first.version, "3.6.16")
				}
				s.wantsAll(first)
				s.mustApply(s.review())
				s.Settle()
				s.wantsAll(second)
				if s.applyOrRefuse() {
					reached++
					s.requireIs(second)
				} else {
					refused++
				}
			})
		})
	}
	t.Logf("%d reached, %d refused", reached, refused)
	require.GreaterOrEqual(t, reached, refused, "an apply that always refuses would pass")
}

// applyOrRefuse checks at each record of the journal that a majority of the voters runs.
func (s *site) applyOrRefuse() (isReached bool) {
	before, inventory := s.Fingerprint(), s.Read()
	hash := s.dryRun().hash // it is empty for a plan that is refused
	op, p := s.prepare()
	op.Runner.Expect = hash
	var lost error
	op.On = func(r journal.Record) {
		cluster := s.Etcd()
		s.World.Mu.Lock()
		defer s.World.Mu.Unlock()
		voters := cluster.Voters()
		if up := len(slices.DeleteFunc(slices.Clone(voters), func(id uint64) bool { return !cluster.Connected(id) })); up < view.Quorum(len(voters)) {
			lost = fmt.Errorf("%d of %d voters run at the step %q", up, len(voters), r.Title)
		}
	}
	_, err := op.Do(p)
	require.NoError(s.T, lost)
	require.Equal(s.T, inventory, s.Read())
	if errors.Is(err, plan.ErrRefused) {
		s.T.Log(err)
		require.Equal(s.T, before, s.Fingerprint(), "it is refused after a change: %v", err)
		return false
	}
	require.NoError(s.T, err, op.Transcript())
	return true
}

// requireIs reads the fake hosts themselves, and does not rely on Compare.
func (s *site) requireIs(w wish) {
	require.Equal(s.T, fake.VotersText(w.members...), s.Roles())
	for _, process := range s.Etcd().Procs {
		conf := s.Conf(process.M.Name)
		has := func(wanted, found string) {
			if wanted != "" {
				require.Equal(s.T, wanted, found, process.M.Name)
			}
		}
		has(w.version, process.Version)
		has(w.timeout, strconv.Itoa(conf.ElectionMs))
		has(w.port, strconv.Itoa(view.EndpointPort(conf.ClientURL)))
		has(w.data, conf.DataDir)
	}
	if w.password != "" {
		require.True(s.T, s.Etcd().Auth)
		require.True(s.T, s.Etcd().Users[view.RootName].Accepts(w.password))
	}
	require.Empty(s.T, s.dryRun().differences)
}
