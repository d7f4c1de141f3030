package life_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
)

// installAgain undoes the incident's cluster, and starts its hosts as if it had never existed.
func (s *life) installAgain(mistake func(*fake.Machine)) {
	var all []*fake.Machine
	for _, name := range s.listed() {
		all = append(all, s.World.Machines[name])
	}
	s.systemctl(host.Stop, all...)
	require.NoError(s.T, os.RemoveAll(s.Operator().Site.State))
	s.givenUp = s.allWrites()
	for _, m := range all {
		s.damageHost(incident.Wipe, m)
		mistake(m)
	}
	s.systemctl(host.Start, all...)
}

var namePattern = regexp.MustCompile(`(node|etcd-)\d\b`)

func (s *life) giveSharedName(m *fake.Machine) {
	conf := m.Files[s.World.ConfPath]
	conf.Content = namePattern.ReplaceAll(conf.Content, []byte("vm"))
	m.Reload()
}

// moveToSpare gives a host another address. Its files still have the old one.
func (s *life) moveToSpare(m *fake.Machine) {
	spare := s.World.Machines[fake.Hosts[s.Members]]
	m.PowerOff()
	spare.Files, m.Files = m.Files, spare.Files
	spare.Reload()
	s.Write(strings.ReplaceAll(s.Read(), m.Name, spare.Name))
	s.systemctl(host.Enable, spare)
	s.systemctl(host.Start, spare)
}

func TestVoterThatNeverStartedIsNotCalledLost(t *testing.T) {
	s := simulateText(t, "1 env root; member-add", 0)
	require.Nil(t, s.failure, s.transcript)
	require.Contains(t, strings.Join(strings.Fields(s.transcript), " "), "Start etcd on "+fake.Hosts[1])
}

func TestIdentityIsNamed(t *testing.T) {
	testenv.Slow(t)
	for text, want := range map[string]string{
		"3 env new root; same-ids":           "separate clusters with the same IDs",
		"3 env new root; never-start":        "the same member name, vm",
		"3 pigsty root records; readdress 2": "$ repairMember " + fake.Hosts[3],
	} {
		s := simulateText(t, text, 0)
		require.Nil(t, s.failure, s.transcript)
		said := strings.Join(strings.Fields(s.transcript), " ")
		require.Contains(t, said, want)
		require.NotRegexp(t, `add \S+ to the inventory|majority-lost]|member-wiped|data disk`, said)
	}
}
