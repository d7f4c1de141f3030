package judge

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge/quorum"
	"github.com/etcdrill/etcdrill/scenarios/judge/starvation"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// An edit is something that happens to a lab, or to the run on it.
type edit func(*lab)

func (l *lab) apply(edits ...edit) {
	for _, e := range edits {
		synctest.Wait()
		e(l)
	}
}

const (
	passes  = "pass"
	nothing = ""
)

// rows returns a function that makes the common edits and those of a row on a new lab, with a fake clock, and
// then compares the outcome. An outcome separates its findings with |. In want, * is any text within a finding.
func rows(t *testing.T, outcome func(*lab) string, common ...edit) func(name, want string, edits ...edit) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "operators"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "pigsty.yml"), []byte(rig.BuiltInInventory), 0o600))
	return func(name, want string, edits ...edit) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, dir)
				l.apply(slices.Concat(common, edits)...)
				pattern := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(want), `\*`, `[^|]*`) + "$")
				if got := withLetters(outcome(l)); !pattern.MatchString(got) {
					t.Errorf("got %q, want %q", got, want)
				}
			})
		})
	}
}

// verdict describes the result of a check.
func (l *lab) verdict(err error) string {
	if err == nil {
		return passes
	}
	return fmt.Sprintf("%s: %v", l.ev.VerdictFor(l.ctx, err), err)
}

// findings describes what a function adds to the summary.
func (l *lab) findings(do func()) string {
	before := *l.ev.Summary
	do()
	sum := l.ev.Summary
	var all []string
	for _, f := range slices.Concat(sum.Checks[len(before.Checks):], sum.Warnings) {
		all = append(all, strings.TrimSuffix(fmt.Sprintf("%s: %s", f.Verdict, f.Reason), ": "))
	}
	for _, what := range sum.Unknown[len(before.Unknown):] {
		all = append(all, "not tested: "+what)
	}
	return strings.Join(all, " | ")
}

// checked makes the check with a name, whichever stage it has.
func checked(name string) func(*lab) string {
	return func(l *lab) string {
		table := checkTable(l.ev.Scope)
		i := slices.IndexFunc(table, func(row checkRow) bool { return slices.Contains(row.checkNames(), name) })
		return l.findings(func() { l.ev.runRow(l.ctx, table[i]) })
	}
}

// timed adds to an outcome how long it has taken.
func timed(outcome func(*lab) string) func(*lab) string {
	return func(l *lab) string {
		began := time.Now()
		text := outcome(l)
		return fmt.Sprintf("%v: %s", time.Since(began).Round(time.Second), text)
	}
}

// second returns a time of the run.
func (l *lab) second(n int) time.Time { return l.began.Add(time.Duration(n) * time.Second) }

func (l *lab) when(at time.Time) string {
	if at.IsZero() {
		return "never"
	}
	return at.Sub(l.began).Round(time.Second).String()
}

func both(edits ...edit) edit { return func(l *lab) { l.apply(edits...) } }

func after(d time.Duration) edit { return func(l *lab) { _ = rig.Pause(l.ctx, d) } }

// What happens on the hosts.

func on(hosts []string, change func(*node)) edit {
	return func(l *lab) {
		for _, name := range hosts {
			change(l.nodes[name])
		}
	}
}

func unitIs(name string, unit host.Unit) edit { return func(l *lab) { l.nodes[name].unit = unit } }

func started(hosts ...string) edit {
	return on(hosts, func(n *node) {
		n.unit = host.Unit{Active: "active", Sub: "running", Enabled: "enabled", PID: 100, Since: time.Now()}
		n.answers = true
	})
}

// silent members run, and refuse connections.
func silent(hosts ...string) edit { return on(hosts, func(n *node) { n.answers = false }) }

func stopped(hosts ...string) edit {
	return both(silent(hosts...), on(hosts, func(n *node) { n.unit = host.Unit{Active: "inactive", Enabled: "enabled"} }))
}

func crashed(name string) edit {
	return both(silent(name), unitIs(name, host.Unit{Active: "failed", Exit: 1}))
}

func crashLoop(name string) edit {
	return both(silent(name), unitIs(name, host.Unit{Active: "activating", Sub: "auto-restart", Exit: 2}))
}

func disabled(hosts ...string) edit { return on(hosts, func(n *node) { n.unit.Enabled = "disabled" }) }

// onLoopback restarts members with 127.0.0.1 in listen-client-urls.
func onLoopback(hosts ...string) edit {
	return on(hosts, func(n *node) {
		n.address = "127.0.0.1"
		n.unit.PID++
	})
}

func withoutSSH(hosts ...string) edit { return on(hosts, func(n *node) { n.isOff = true }) }

func poweredOff(hosts ...string) edit { return both(silent(hosts...), withoutSSH(hosts...)) }

func poweredOn(hosts ...string) edit {
	return both(started(hosts...), on(hosts, func(n *node) { n.isOff = false }))
}

func wiped(hosts ...string) edit {
	return both(stopped(hosts...), on(hosts, func(n *node) { delete(n.files, dataDir+"/member") }))
}

func file(name, path, content string) edit {
	return func(l *lab) {
		l.nodes[name].files[path] = host.File{Exists: true, Content: []byte(content), Owner: "root", Group: "root", Mode: 0o644}
	}
}

func owned(name, path, owner, group string, mode fs.FileMode) edit {
	return func(l *lab) {
		files := l.nodes[name].files
		files[path] = host.File{Exists: true, Content: files[path].Content, Owner: owner, Group: group, Mode: mode}
	}
}

func withoutFile(name, path string) edit { return func(l *lab) { delete(l.nodes[name].files, path) } }

// patroniOn gives a host a Patroni with the endpoints of some members.
func patroniOn(name string, members ...string) edit {
	hosts := strings.Join(members, ":2379,") + ":2379"
	return file(name, patroniFile, "scope: pg\nname: pg-1\netcd3:\n  username: patroni\n  password: secret\n  hosts: "+hosts+"\n")
}

// logs adds a line to etcd's log, one second later.
func logs(name, level, message, fields string) edit {
	return both(after(time.Second), func(l *lab) {
		at := time.Now().UTC().Format("2006-01-02T15:04:05.000000Z")
		entry := fmt.Sprintf(`{"level":%q,"ts":%q,"msg":%q,%s`, level, at, message, fields)
		l.nodes[name].log += strings.TrimSuffix(entry, ",") + "}\n"
	})
}

// What happens in etcd.

func added(name string) edit {
	return func(l *lab) {
		l.list = append(l.list, &pb.Member{ID: l.nodes[name].id, PeerURLs: []string{"http://" + name + ":2380"}})
	}
}

func joined(name string) edit {
	named := func(l *lab) { l.member(name).Name = fmt.Sprint("etcd", l.nodes[name].id-1) }
	return both(added(name), named, advertises(name, "http://"+name+":2379"), started(name),
		file(name, dataDir+"/member", "data"), file(name, confFile, "settings"),
		file(name, "/etc/systemd/system/multi-user.target.wants/etcd.service", "link"))
}

func isLearner(name string) edit { return func(l *lab) { l.member(name).IsLearner = true } }

func removed(name string) edit {
	return func(l *lab) {
		l.list = slices.DeleteFunc(l.list, func(m *pb.Member) bool { return m.ID == l.nodes[name].id })
		l.ev.SetMembers(l.ev.MembersWithout(name))
		l.command.After = l.ev.Members
	}
}

func advertises(name string, urls ...string) edit {
	return func(l *lab) { l.member(name).ClientURLs = urls }
}

func peerURLs(name string, urls ...string) edit {
	return func(l *lab) { l.member(name).PeerURLs = urls }
}

func rejects(method string, err error, hosts ...string) edit {
	return on(hosts, func(n *node) { n.failures[method] = err })
}

func leaderless(hosts ...string) edit { return on(hosts, func(n *node) { n.leader = 0 }) }

func withoutQuorum(hosts ...string) edit {
	return both(rejects("MemberList", rpctypes.ErrGRPCNoLeader, hosts...), rejects("Put", rpctypes.ErrGRPCNoLeader, hosts...))
}

func inOtherCluster(hosts ...string) edit { return on(hosts, func(n *node) { n.cluster = 2 }) }

// forcedAlone is what force-new-cluster does.
func forcedAlone(name string) edit {
	return func(l *lab) {
		n := l.nodes[name]
		n.ownList = []*pb.Member{{ID: n.id, Name: "alone", PeerURLs: []string{"http://" + name + ":2380"}}}
	}
}

func put(key, value string) edit {
	return func(l *lab) {
		l.revision++
		l.keys[key] = &mvccpb.KeyValue{Key: []byte(key), Value: []byte(value), ModRevision: l.revision}
	}
}

func leased(key, value string) edit {
	return both(put(key, value), func(l *lab) { l.keys[key].Lease = 1 })
}

func deleted(key string) edit { return func(l *lab) { delete(l.keys, key) } }

// authentication enables it, with rights such as "read write" for Patroni's user.
func authentication(rights string) edit {
	return func(l *lab) {
		l.rights = map[string]string{rig.RootUser: "read write", "patroni": rights}
		l.ev.Rig.Password = rig.LabPassword
	}
}

// What happens to the run.

func scriptBegins(l *lab) {
	l.ev.RecordClients(l.ctx)
	l.ev.RecordStartState(l.ctx)
	require.NoError(l.t, l.ev.Rig.Follow(l.ev.Members))
	l.ev.Quorum.Scripts = append(l.ev.Quorum.Scripts, quorum.Script{Began: time.Now()})
}

func monitored(l *lab) {
	require.NoError(l.t, l.ev.MonitorMembers(l.ctx))
	l.apply(after(time.Millisecond)) // later edits come after the first probes
}

func scriptFails(l *lab) { result.Blame(l.ev.Summary, result.Violation, "the script failed") }

func failed(check string) edit {
	return func(l *lab) { l.ev.Record(l.ctx, check, errors.New("failed")) }
}

func failedAsExpected(check string) edit {
	return both(func(l *lab) { l.ev.Summary.ExpectedViolations = []string{check} }, failed(check))
}

func statusFinds(id, name string) edit {
	return func(l *lab) {
		l.diagnoses = append(l.diagnoses, report.Diagnosis{ID: id, Host: name, Message: "on " + name, Severity: advice.SeverityCritical})
	}
}

func expects(i Inspection) edit { return func(l *lab) { l.ev.Scope.Inspections = []Inspection{i} } }

func gapOfFiveSeconds(l *lab) { l.ev.Scope.MaxWriteGap = 5 * time.Second }

func noCluster(l *lab) { NoMembers(l.ev, nil) }

// withoutLayout installs the members as Pigsty does. The lab has no CA then.
func withoutLayout(l *lab) { l.ev.Rig.Layout = nil }

func builtInScenario(l *lab) { l.ev.Changes.Off = true }

func loadRuns(l *lab) { l.ev.Load = &workload.Load{} }

func interrupted(l *lab) {
	ctx, cancel := context.WithCancel(l.ctx)
	cancel()
	l.ctx = ctx
}

func starved(l *lab) { l.ev.Meter = starvation.Recorded(check.Stall{At: l.began, Length: time.Hour}) }

// clientsSee adds a request to the history for each of some seconds. It has failed unless the error is empty.
func clientsSee(kind workload.Kind, errorText string, seconds ...int) edit {
	return func(l *lab) {
		if l.ev.History == nil {
			l.ev.History = &workload.History{Header: workload.Header{Base: l.began, Clients: 1, Prefix: LoadPrefix}}
		}
		for _, n := range seconds {
			at := time.Duration(n) * time.Second
			op := workload.Op{Kind: kind, Call: at, Return: at, Outcome: workload.OK, Error: errorText}
			if errorText != "" {
				op.Outcome = workload.Fail
			}
			l.ev.History.Ops = append(l.ev.History.Ops, op)
		}
	}
}

func clientsWrite(seconds ...int) edit { return clientsSee(workload.Put, "", seconds...) }
