package largesite_test

import (
	"encoding/json"
	"flag"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

const twoScreens = 2 * 40 // lines

var outageClusters = flag.Int("outage.clusters", manyClusters, "the number of PostgreSQL clusters in the outages")

func (s *site) eachHost(f func(*fake.Machine)) {
	for _, pg := range s.Clusters {
		for _, m := range pg.Machines {
			f(m)
		}
	}
}

func (s *site) report() report.Report {
	s.Pass(time.Minute)
	r, _ := s.Status(s.Operator())
	return r
}

var outages = map[string]func(*site){
	"etcd is stopped":       func(s *site) { s.StopEtcd(fake.Hosts[:3]...) },
	"etcd's hosts are lost": func(s *site) { s.Lose(fake.Hosts[:3]...) },
	"their hosts are off":   func(s *site) { s.eachHost((*fake.Machine).PowerOff) },
	"Patroni is stopped":    func(s *site) { s.eachHost((*fake.Machine).StopPatroni) },
	"the VIPs are gone": func(s *site) {
		s.eachHost(func(m *fake.Machine) {
			m.VIP.Rejects = m.VIP.List[0]
			clear(m.Addrs)
		})
	},
	"a firewall blocks the clients": func(s *site) {
		s.eachHost(func(m *fake.Machine) {
			for _, h := range fake.Hosts[:3] {
				m.Unresponsive[h+":2379"] = true
			}
		})
	},
	"a reboot under a pause": func(s *site) {
		for _, pg := range s.Clusters {
			s.Put("/pg/"+pg.Name+"/config", `{"pause":true,"ttl":30}`)
		}
		s.Pass(time.Minute)
		s.CutPowerOfDatabases()
	},
	"a power cut": func(s *site) {
		s.StopEtcd(fake.Hosts[:3]...)
		s.CutPowerOfDatabases()
	},
	"all hosts are off": func(s *site) {
		s.Lose(fake.Hosts[:3]...)
		s.eachHost((*fake.Machine).PowerOff)
	},
	"a planned outage": func(s *site) {
		s.Must(lifecycle.StopCluster{})
		s.CutPowerOfDatabases()
	},
}

func TestStatusOfAnOutageFitsOnTwoScreens(t *testing.T) {
	testenv.Slow(t)
	for name, cause := range outages {
		t.Run(name, func(t *testing.T) {
			onSite(t, *outageClusters, func(s *site) {
				cause(s)
				r := s.report()
				short := r.Format("PROD", false)
				s.T.Log("\n" + short)
				require.LessOrEqual(s.T, strings.Count(short, "\n"), twoScreens)
				last := s.Clusters[len(s.Clusters)-1].Machines[0].Name
				require.NotContains(s.T, short, last, "the text would grow with the site")
				require.Contains(s.T, flat(short), "more clusters in the same state")

				asJSON, err := json.Marshal(r)
				require.NoError(s.T, err)
				require.Contains(s.T, r.Format("PROD", true), last)
				s.eachHost(func(m *fake.Machine) { require.Contains(s.T, string(asJSON), m.Name) })
			})
		})
	}
}

func flat(text string) string { return strings.Join(strings.Fields(text), " ") }

func TestStatusShowsTheClusterThatDiffers(t *testing.T) {
	testenv.Slow(t)
	onSite(t, manyClusters, func(s *site) {
		s.stopOdd()
		s.StopEtcd(fake.Hosts[:3]...)
		short := flat(s.report().Format("PROD", false))
		require.Contains(s.T, short, "PostgreSQL "+s.odd().Name+": NO PRIMARY")
		require.Contains(s.T, short, "10 more clusters in the same state, with the same diagnoses: pg-001, pg-002, pg-003, pg-004, pg-006")
	})
}

func TestStatusShowsEachOfAFewClusters(t *testing.T) {
	testenv.Slow(t)
	onSite(t, view.ManyClusters, func(s *site) {
		s.StopEtcd(fake.Hosts[:3]...)
		short := s.report().Format("PROD", false)
		for _, pg := range s.Clusters {
			require.Contains(s.T, short, "PostgreSQL "+pg.Name+": ")
		}
	})
}
