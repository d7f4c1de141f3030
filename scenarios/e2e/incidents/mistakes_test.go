package incidents

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
)

var (
	firstMistake = flag.Uint64("mistake.seed", 15, "first seed of TestMistakes")
	mistakeSeeds = flag.Uint64("mistake.seeds", 3, "how many seeds TestMistakes runs")
)

// TestMistakes makes one mistake by hand in a cluster of real etcd, and judges what etcdrill says and does.
func TestMistakes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	labtest.NeedNamespaces(t)
	for seed := *firstMistake; seed < *firstMistake+*mistakeSeeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			m := drawMistake(t, seed)
			t.Log(m)
			if err := m.run(); err != nil {
				t.Fatalf("seed %d: %v\nthe mistake: %v\nstatus said:\n%s\n"+
					"again: go test ./scenarios/e2e/incidents -v -run 'TestMistakes$' -mistake.seed=%[1]d -mistake.seeds=1",
					seed, err, m, m.report.Text())
			}
			if m.isNotEnforced {
				t.Skip("NOT TESTED: etcd started, so this lab does not enforce owners and modes")
			}
		})
	}
}

const (
	mistakeMembers = 3
	// electionLimit is more than the longest election of any layout.
	electionLimit = 15 * time.Second
)

// A mistake is one edit on one member or on all, in a lab of its own.
type mistake struct {
	*simulation
	layout    string
	edited    []string // hosts
	edits     []edit   // one for each of them
	restarts  bool     // the person restarts etcd there
	procedure string   // what the person runs then; empty for the advice of status

	report        report.Report // the first after the mistake
	isNotEnforced bool          // etcd has started although it may not open a file
}

func (m *mistake) String() string {
	return fmt.Sprintf("layout %s, %s on %s: %s; restart: %t; then %s", m.layout, m.edits[0].file,
		strings.Join(m.edited, ", "), m.edits[0].words, m.restarts, cmp.Or(m.procedure, "follow status"))
}

// drawMistake builds a healthy cluster, and draws an edit from its files.
func drawMistake(t *testing.T, seed uint64) *mistake {
	random := rand.New(rand.NewPCG(seed, 0))
	kind := editKinds()[seed%uint64(len(editKinds()))]
	layouts := append(layout.All(), layout.Layout{User: config.User, CA: config.CAPath}) // the last is Pigsty's
	l := pick(random, slices.DeleteFunc(layouts, func(l layout.Layout) bool { return kind.fits != nil && !kind.fits(l) })...)
	m := &mistake{layout: cmp.Or(l.Name, "pigsty"), restarts: random.IntN(2) == 0}
	m.simulation = simulationOf(t, l.Name, incident.Cluster{New: random.IntN(2) == 0, Records: random.IntN(2) == 0})

	members, spare := m.hosts[:mistakeMembers], m.hosts[mistakeMembers]
	if m.edited = members; random.IntN(3) > 0 {
		m.edited = []string{pick(random, members...)}
	}
	procedures := []string{"restart", "restart", "reloadConfig -settings -restart", "defrag -least=0", "addMember " + spare,
		"repairMember " + strings.Join(m.edited, ","), "replaceMember " + pick(random, members...) + " " + spare}
	if l.TLS() {
		procedures = append(procedures, "rotateCerts")
	}
	if random.IntN(2) == 0 {
		m.procedure = pick(random, procedures...)
	}
	named, _ := m.Rig.Layout.Host(pick(random, members...))
	for _, h := range m.edited {
		e := &editor{t: t, random: rand.New(rand.NewPCG(seed, 1)), paths: m.Rig.Paths(h),
			hostname: named.Hostname, spare: spare, keys: m.Rig.PKI()}
		e.files, e.settings = m.readFiles(h)
		_, e.siblings = m.readFiles(members[(slices.Index(members, h)+1)%len(members)])
		m.edits = append(m.edits, kind.draw(e))
	}
	return m
}

// simulationOf builds a healthy cluster with any layout, and one spare host.
func simulationOf(t *testing.T, layout string, c incident.Cluster) *simulation {
	s, _ := startSimulation(t, scenario.Start{Hosts: mistakeMembers, Spares: 1, Layout: layout}, c)
	s.until(electionLimit, func() bool {
		key, isWritten := s.put(s.hosts[0], simPrefix)
		if isWritten {
			s.confirmed[key] = true
		}
		return isWritten
	})
	require.NotEmpty(t, s.confirmed, "the new cluster takes no write")
	return s
}

// run makes the mistake. Its error lists what etcdrill got wrong.
func (m *mistake) run() error {
	for i, h := range m.edited {
		m.do(h, m.edits[i].act, host.Systemctl{Verb: host.DaemonReload})
	}
	if m.restarts {
		m.restartByHand(m.edited...)
	}
	serving := m.settledVoters()
	m.report = m.status()
	serving = max(serving, m.servingVoters())
	about, isAlarmed := m.edits[0].subject, m.report.NeedsAction()
	m.t.Logf("%d voters serve; status needs action: %t", serving, isAlarmed)

	var wrong []error
	switch {
	case about == harmless && isAlarmed:
		wrong = append(wrong, errors.New("status raises a false alarm"))
	case serving < mistakeMembers && !isAlarmed:
		wrong = append(wrong, fmt.Errorf("status -check passes, but only %d voters serve", serving))
	default:
		wrong = append(wrong, otherCause(about, m.report.Diagnoses))
	}
	wrong = append(wrong, m.respond(serving))
	if about == harmless {
		return errors.Join(wrong...)
	}

	// A restart shows what the edit does, and etcd's reason.
	isProven := isAlarmed && m.explanation() != "" && about != aboutAccess
	if h := m.edited[0]; !m.restarts && !isProven && m.isVoter(h) {
		m.restartByHand(h)
		if m.settledVoters(); !m.isVoter(h) && !isAlarmed {
			wrong = append(wrong, errors.New("status -check passes, but the member does not serve after a restart"))
		}
	}
	m.isNotEnforced = about == aboutAccess && m.isVoter(m.edited[0]) && m.isAccessStillDenied()
	if how := m.explanation(); how != "" {
		m.t.Log("status", how)
	} else if isAlarmed {
		wrong = append(wrong, errors.New("status names neither the edit nor etcd's reason, and does not say that it does not know"))
	}
	return errors.Join(wrong...)
}

// respond runs the procedure or follows the advice. As many voters must serve afterwards.
func (m *mistake) respond(serving int) (err error) {
	var last rig.Outcome
	if m.procedure == "" {
		last, err = m.followAdvice()
	} else if last = m.etcdrill(nil, strings.Fields(m.procedure)...); last.Status != output.ExitOK && m.edits[0].subject == harmless {
		err = errors.New("a harmless edit stops the procedure")
	}
	var after int
	m.until(2*electionLimit, func() bool { after = m.servingVoters(); return after >= serving })
	if after < serving {
		err = errors.Join(err, fmt.Errorf("%d voters served before %s, and %d after it", serving, cmp.Or(m.procedure, "the advice"), after))
	}
	if err != nil {
		return fmt.Errorf("%w\nthe last command said:\n%s", err, last.Stdout+last.Stderr)
	}
	return nil
}

var commandForHost = regexp.MustCompile(`^# on (\S+): (.*)`)

// followAdvice runs the commands that status prints, and of choices the first. The person skips manual
// steps and checks no condition, so a command that has one may fail. It must still cost no voter.
func (m *mistake) followAdvice() (last rig.Outcome, err error) {
	const rounds = 3
	for report, round := m.report, 1; ; report, round = m.status(), round+1 {
		hasActed := false
		for _, d := range report.Diagnoses {
			if len(d.Choices) > 0 {
				d.Remedy, d.Manual = d.Choices[0].Commands, d.Manual+d.Choices[0].OnlyIf
			}
			for _, line := range d.Remedy {
				words := scenario.CommandWords(line)
				switch i := slices.Index(words, "etcdrill"); {
				case !d.NeedsAction() || i >= 0 && words[i+1] == "status":
					continue
				case i >= 0:
					last = m.withConsent(words[i+1:])
				default:
					spec := rig.ShellSpec{Line: line}
					if on := commandForHost.FindStringSubmatch(line); on != nil {
						spec.Host, spec.Line = m.Rig.Address(on[1]), on[2]
					}
					last, err = m.AttendShell(m.t.Context(), m.Dir.Path("shell"), spec, nil)
					require.NoError(m.t, err)
				}
				if hasActed = true; last.Status != output.ExitOK && d.Manual == "" {
					return last, fmt.Errorf("the remedy of %s fails: %s", d.ID, line)
				} else if last.Status != output.ExitOK {
					return last, nil
				}
			}
		}
		if !hasActed || round == rounds {
			return last, nil
		}
	}
}

func (m *mistake) status() (report report.Report) {
	o := m.etcdrill(nil, "status", "-sudo", "-json", "-check")
	require.NoError(m.t, json.Unmarshal([]byte(o.Stdout), &report), o.Stderr)
	require.Equal(m.t, report.NeedsAction(), o.Status != output.ExitOK, "the exit status of status -check")
	return report
}

func (m *mistake) explanation() string {
	var log strings.Builder
	for _, h := range m.edited {
		require.NoError(m.t, m.Rig.Backend.Logs(m.t.Context(), h, &log))
	}
	return explanation(m.edits, log.String(), m.report.Diagnoses)
}

func (m *mistake) do(h string, acts ...host.Act) {
	_, err := host.DoAll(m.t.Context(), m.Rig.Lab.Host(h), acts)
	require.NoError(m.t, err)
}

func (m *mistake) restartByHand(hosts ...string) {
	for _, h := range hosts {
		on := m.Rig.Lab.Host(h)
		if err := on.Do(m.t.Context(), host.Systemctl{Verb: host.Restart, Unit: layout.Unit, NoBlock: true}); err != nil {
			m.t.Log(err) // systemd refuses a broken unit, so the person stops it and cannot start it
			m.do(h, host.Systemctl{Verb: host.Stop, Unit: layout.Unit})
		}
	}
}

// isAccessStillDenied reports whether the first edited file has the owner and mode that the edit gave it.
func (m *mistake) isAccessStillDenied() bool {
	file := []string{m.edits[0].file}
	on := m.Rig.Lab.Host(m.edited[0])
	if act, isFile := m.edits[0].act.(host.WriteFile); isFile {
		facts, err := on.Look(m.t.Context(), host.Question{Files: file})
		require.NoError(m.t, err)
		return facts.Files[act.Path].Owner == act.Owner && facts.Files[act.Path].Mode == act.Mode
	}
	facts, err := on.Look(m.t.Context(), host.Question{Dirs: file})
	require.NoError(m.t, err)
	return facts.Dirs[file[0]].Owner == "root"
}

func (m *mistake) unit(h string) host.Unit {
	facts, err := m.Rig.Lab.Host(h).Look(m.t.Context(), host.Question{Units: []string{layout.Unit}})
	require.NoError(m.t, err)
	return facts.Units[layout.Unit]
}

// isVoter reports whether a host answers a linearizable read with the cluster's data. A learner does
// not, nor does a member that has founded a cluster of its own.
func (m *mistake) isVoter(h string) bool {
	if m.unit(h).PID == 0 {
		return false
	}
	keys, _ := m.keysOf(h, simPrefix)
	return len(m.confirmed.without(keys)) == 0
}

func (m *mistake) servingVoters() int {
	var n atomic.Int32
	var asking sync.WaitGroup
	for _, h := range m.hosts {
		asking.Go(func() {
			if m.isVoter(h) {
				n.Add(1)
			}
		})
	}
	asking.Wait()
	return int(n.Load())
}

// settledVoters counts the serving voters once each member serves or has exited, or no quorum runs.
func (m *mistake) settledVoters() (serving int) {
	m.until(electionLimit, func() bool {
		running := 0
		for _, h := range m.hosts {
			if u := m.unit(h); u.Active == "deactivating" {
				return false
			} else if u.PID != 0 {
				running++
			}
		}
		if serving = 0; running > mistakeMembers/2 {
			serving = m.servingVoters()
		}
		return serving == running || running <= mistakeMembers/2
	})
	return serving
}
