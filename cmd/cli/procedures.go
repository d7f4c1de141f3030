package cli

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/config"
)

// A procedure says how a target becomes a sop.Procedure.
type procedure struct {
	// check finds flags that contradict each other, before anything is opened. Optional.
	check func(command.Call) error
	// access is what the call needs on the hosts. Optional: the default is changeHosts.
	access func(command.Call) access
	build  func(context.Context, *session) (sop.Procedure, error)
}

// simple is a procedure that needs only its arguments and flags.
func simple(build func(*session) sop.Procedure) procedure {
	return procedure{build: func(_ context.Context, s *session) (sop.Procedure, error) { return build(s), nil }}
}

// addsHosts returns p for a target whose last argument lists hosts that join the cluster.
func (p procedure) addsHosts() procedure {
	p.access = func(c command.Call) access { return access{newHosts: strings.Split(c.Args[len(c.Args)-1], ",")} }
	return p
}

var procedures = map[string]procedure{
	"createCluster": {build: createCluster},
	"destroyCluster": simple(func(s *session) sop.Procedure {
		return sop.DestroyCluster{Clean: s.call.Override("clean"), Safeguard: s.call.Override("safeguard"), Stamp: s.stamp()}
	}),
	"purgeCluster": simple(func(s *session) sop.Procedure { return sop.PurgeCluster{Since: s.began} }),
	"purgeHost":    simple(func(s *session) sop.Procedure { return sop.PurgeHost{Host: s.call.Args[0]} }),
	"clientEnv":    simple(func(*session) sop.Procedure { return sop.InstallClientEnv{} }),
	"reloadConfig": simple(reloadConfig),
	"addMember":    simple(func(s *session) sop.Procedure { return sop.AddMember{Host: s.call.Args[0]} }).addsHosts(),
	"removeMember": {build: removeMember},
	"replaceMember": simple(func(s *session) sop.Procedure {
		return sop.ReplaceMember{Old: s.call.Args[0], New: s.call.Args[1], Stamp: s.stamp()}
	}).addsHosts(),
	"migrate": simple(func(s *session) sop.Procedure {
		return sop.Migrate{Hosts: strings.Split(s.call.Args[0], ","), Stamp: s.stamp(), Patient: s.call.Text("stale") != "refuse"}
	}).addsHosts(),
	"startMember": simple(func(s *session) sop.Procedure { return sop.StartMember{Hosts: s.hosts()} }),
	"stopMember":  simple(func(s *session) sop.Procedure { return sop.StopMember{Hosts: s.hosts()} }),
	"repairMember": simple(func(s *session) sop.Procedure {
		p := sop.RepairMember{Hosts: s.hosts()}
		p.Since = s.since(p)
		return p
	}),
	"forgetHost": simple(func(s *session) sop.Procedure { return sop.ForgetHost{Hosts: s.hosts()} }),
	"restart":    simple(restart),
	"upgrade": simple(func(s *session) sop.Procedure {
		return sop.Upgrade{Version: strings.TrimPrefix(s.call.Args[0], "v"), Down: s.call.Bool("downgrade"), Soak: s.soak()}
	}),
	"moveLeader":   {build: moveLeader},
	"defrag":       {build: defrag},
	"compact":      {build: compact, check: checkCompact},
	"alarm:disarm": simple(func(*session) sop.Procedure { return sop.DisarmAlarm{} }),
	"rotateCerts":  {build: rotateCerts, check: checkRotateCerts},
	"enableAuth":   simple(func(*session) sop.Procedure { return sop.EnableAuth{} }),
	"snapshot":     {build: snapshot, access: snapshotAccess},
	"restore":      {build: restore},
}

func createCluster(_ context.Context, s *session) (sop.Procedure, error) {
	token, err := config.NewToken(s.began, rand.Reader)
	p := sop.CreateCluster{Clean: s.call.Override("clean"), Safeguard: s.call.Override("safeguard"), Auth: s.call.Bool("auth"), Waive: waived(s.call), Token: token, Stamp: s.stamp()}
	p, resumed := s.site.ResumeCreate(p)
	if resumed {
		fmt.Fprintln(s.Stderr, "resuming an interrupted run: a cluster that it created is not replaced again")
	}
	return p, err
}

func removeMember(ctx context.Context, s *session) (sop.Procedure, error) {
	return s.site.Removal(ctx, s.call.Args[0], s.stamp())
}

func reloadConfig(s *session) sop.Procedure {
	p := sop.ReloadConfig{Only: s.call.List("only"), Settings: s.call.Bool("settings"), Restart: s.call.Bool("restart"), VIPs: s.call.Bool("vips"), Soak: s.soak()}
	p.Since = s.since(p)
	return p
}

func restart(s *session) sop.Procedure {
	p := sop.Restart{Soak: s.soak()}
	p.Since = s.since(p)
	return p
}

// moveLeader without -to moves the leadership away from the current leader, or from
// the one that led when an interrupted run began.
func moveLeader(ctx context.Context, s *session) (sop.Procedure, error) {
	if s.call.Has("to") {
		return sop.MoveLeadership{To: s.call.Text("to")}, nil
	}
	if p, ok := s.site.CutOffMove(s.began); ok {
		fmt.Fprintf(s.Stderr, "resuming an interrupted run: %s\n", p)
		return p, nil
	}
	v, err := s.locate(ctx, sop.Scope{})
	if err != nil {
		return nil, err
	}
	leader, _ := v.Leader()
	return sop.MoveLeadership{From: v.HostOf(leader)}, nil
}

func defrag(_ context.Context, s *session) (_ sop.Procedure, err error) {
	p := sop.Defragment{Least: sop.LeastWin, Soak: s.soak()}
	if s.call.Has("least") {
		p.Least, err = sop.ParseBytes(s.call.Text("least"))
	}
	return p, err
}

func checkCompact(c command.Call) error {
	if c.Has("revision") == c.Has("keep") {
		return errors.New("give either -revision=N or -keep=N")
	}
	return nil
}

func compact(ctx context.Context, s *session) (sop.Procedure, error) {
	if s.call.Has("revision") {
		return sop.Compact{Revision: int64(s.call.Int("revision"))}, nil
	}
	keep := int64(s.call.Int("keep"))
	v, err := s.locate(ctx, sop.Scope{})
	return sop.Compact{Revision: v.Revision() - keep, Keep: keep}, err
}

func checkRotateCerts(c command.Call) error {
	if c.Bool("clients") && sop.Stride(c.Text("ca")) != sop.Sign {
		return errors.New("-clients requires -ca=sign")
	}
	return nil
}

func rotateCerts(_ context.Context, s *session) (sop.Procedure, error) {
	if s.call.Has("ca") {
		return sop.RotateAuthority{Stride: sop.Stride(s.call.Text("ca")), Clients: s.call.Bool("clients"), Soak: s.soak(), Stamp: s.stamp()}, nil
	}
	p := sop.RotateCerts{Soak: s.soak()}
	p.Since = s.since(p)
	return p, nil
}

func snapshotAccess(c command.Call) access {
	if c.Bool("survivors") || c.Text("from") != "" { // reads data directories, even for a plan
		return access{root: true}
	}
	return readHosts()
}

func snapshot(_ context.Context, s *session) (sop.Procedure, error) {
	path, err := filepath.Abs(s.call.Args[0])
	if err != nil {
		return nil, err
	}
	dir := filepath.Dir(path)
	isCreatedByRun := filepath.Base(dir) == ".etcdrill" || strings.Contains(dir, "/.etcdrill/")
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) && !isCreatedByRun {
		return nil, fmt.Errorf("the directory %s does not exist: correct the file name, or create it", dir)
	}
	_, err = os.Lstat(path)
	p := sop.Snapshot{File: path, Exists: err == nil, Survivors: s.call.Bool("survivors"), From: s.call.Text("from")}
	p.Since = s.since(p) // an interrupted run may have completed the file
	return p, nil
}

func restore(ctx context.Context, s *session) (sop.Procedure, error) {
	path, err := filepath.Abs(s.call.Args[0])
	if err != nil {
		return nil, err
	}
	token, err := config.NewRestoreToken(s.began, rand.Reader)
	if err != nil {
		return nil, err
	}
	p := sop.Restore{File: path, Again: s.call.Bool("again"), Token: token, Stamp: s.stamp()}
	p.Since = s.since(p)
	if p.Snapshot, err = sop.ReadSnapshot(path); err != nil {
		p.Problem = err.Error()
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			p.Problem = path + " does not exist; the name may be mistyped"
		}
	} else if p.Snapshot.Auth {
		s.site.FindPassword(ctx)
		if err := sop.SnapshotAdmits(path, s.site.User, s.site.Password); err != nil {
			p.Denied = err.Error()
		}
	}
	return p, nil
}

// waived are the safeguards that a call skips.
func waived(c command.Call) []string {
	names := c.List("waive")
	if c.Text("stale") == "ignore" && !slices.Contains(names, "stale-clients") {
		names = append(names, "stale-clients")
	}
	return names
}

// hosts is the list of hosts in the first argument.
func (s *session) hosts() []string { return strings.Split(s.call.Args[0], ",") }

// stamp names the files that this run sets aside.
func (s *session) stamp() string { return sop.Stamp(s.began) }

// soak is the pause between two members of a rolling procedure.
func (s *session) soak() time.Duration {
	if s.call.Has("soak") || s.inLab {
		return s.call.Duration("soak")
	}
	return sop.Soak
}

// since is when the work on p began: now, or at the start of an interrupted run of it.
func (s *session) since(p sop.Procedure) time.Time {
	if began, ok := s.site.CutOff(p.String(), s.began); ok {
		fmt.Fprintf(s.Stderr, "resuming an interrupted run that started at %s\n", began.Local().Format("15:04:05 MST"))
		return began
	}
	return s.began
}
