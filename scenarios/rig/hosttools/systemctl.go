package hosttools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/internal/etcdunit"
	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

var errNotRoot = errors.New("access denied: this needs root")

// unit returns a service. One that the lab lacks, such as Patroni, may exist on real hosts.
func (c *call) unit(ctx context.Context, name string) (string, host.Unit, error) {
	name = strings.TrimSuffix(name, ".service") + ".service"
	facts, err := c.lab.Host(c.host).Look(ctx, host.Question{Units: []string{name}})
	if err == nil && name != config.UnitName && facts.Units[name].Load == "not-found" {
		err = unsupported("the host has no " + name)
	}
	return name, facts.Units[name], err
}

func (c *call) memberUnit(ctx context.Context) (etcdunit.Unit, error) {
	return etcdunit.Find(ctx, c.lab.Host(c.host))
}

func (c *call) systemctl(ctx context.Context, args []string) error {
	set := flags("no-pager l/full system no-ask-password no-wall wait n/lines=")
	now, noBlock, quiet := set.Bool("now", false, ""), set.Bool("no-block", false, ""), set.BoolP("quiet", "q", false, "")
	properties, bare, value := set.StringSliceP("property", "p", nil, ""), set.StringSliceP("P", "P", nil, ""), set.Bool("value", false, "")
	signal := set.StringP("signal", "s", "TERM", "")
	args, err := parse(set, args, 1)
	if err != nil {
		return err
	}
	verb := host.Verb(args[0])
	switch {
	case verb == host.DaemonReload || verb == "daemon-reexec":
		return c.change(ctx, host.Systemctl{Verb: host.DaemonReload}, host.Unit{})
	case verb == "reboot":
		return c.reboot(ctx, nil)
	case verb == "is-system-running":
		return c.isSystemRunning(ctx, set.Changed("wait"), *quiet)
	case len(args) == 1 || set.Changed("wait"):
		return errors.ErrUnsupported
	}
	// state prints a state, and fails with a status unless it is the wanted one.
	state := func(text string, wanted bool, status exitStatus) error {
		if !*quiet {
			fmt.Println(text)
		}
		if !wanted {
			return status
		}
		return nil
	}
	var failed error
	for _, name := range args[1:] {
		name, u, err := c.unit(ctx, name)
		if err != nil {
			return err
		}
		do := func(verb host.Verb) error {
			return c.change(ctx, host.Systemctl{Verb: verb, Unit: name, NoBlock: *noBlock}, u)
		}
		switch verb {
		case host.Start, host.Stop, host.Restart, host.Reload, host.ResetFailed, host.Unmask:
			err = do(verb)
		case host.Enable, host.Disable, host.Mask:
			if err = do(verb); err == nil && *now {
				err = do(cmp.Or(map[host.Verb]host.Verb{host.Enable: host.Start}[verb], host.Stop))
			}
		case "try-restart", "condrestart":
			if u.Active == "active" {
				err = do(host.Restart)
			}
		case "reload-or-restart":
			if u.Active == "active" {
				err = do(host.Reload)
			}
			if u.Active != "active" || err != nil && strings.Contains(err.Error(), "reload is not applicable") {
				err = do(host.Restart)
			}
		case "kill":
			err = c.signal(ctx, name, *signal)
		case "is-active":
			err = state(u.Active, u.Active == "active", 3)
		case "is-failed":
			err = state(u.Active, u.Active == "failed", 1)
		case "is-enabled":
			err = state(cmp.Or(u.Enabled, u.Load), u.Enabled == "enabled" || u.Enabled == "static", 1)
		case "status":
			err = state(fmt.Sprintf("* %s\n     Loaded: %s (%s; %s)\n     Active: %s (%s)\n   Main PID: %d", name, u.Load, u.Path, u.Enabled, u.Active, u.Sub, u.PID), u.Active == "active", 3)
		case "cat":
			err = local(ctx, nil, os.Stdout, slices.Concat([]string{"cat", u.Path}, u.DropIns)...)
		case "show":
			err = show(name, u, slices.Concat(*properties, *bare), *value || len(*bare) > 0)
		default:
			err = errors.ErrUnsupported
		}
		if errors.Is(err, errors.ErrUnsupported) {
			return err
		}
		failed = cmp.Or(failed, err)
	}
	return failed
}

// isSystemRunning reports the state of the boot, which depends only on etcd's unit.
func (c *call) isSystemRunning(ctx context.Context, wait, quiet bool) error {
	for {
		u, err := c.memberUnit(ctx)
		if err != nil {
			return err
		}
		state := "running"
		if u.Sub == "start" {
			state = "starting"
		} else if u.Active == "failed" {
			state = "degraded"
		}
		if state == "starting" && wait {
			<-time.After(100 * time.Millisecond)
			continue
		}
		if !quiet {
			fmt.Println(state)
		}
		if state != "running" {
			return exitStatus(1)
		}
		return nil
	}
}

// service passes its verb on to systemctl, as it does on a host with systemd.
func (c *call) service(ctx context.Context, args []string) error {
	verbs := []string{"start", "stop", "restart", "reload", "status", "try-restart", "condrestart"}
	if len(args) != 2 || !slices.Contains(verbs, args[1]) {
		return errors.ErrUnsupported
	}
	return c.systemctl(ctx, []string{args[1], args[0]})
}

func (c *call) change(ctx context.Context, a host.Systemctl, u host.Unit) error {
	if c.user != root {
		return errNotRoot
	}
	c.recordOpenData(ctx)
	if a.Verb == host.Start || a.Verb == host.Restart {
		if err := c.checkStart(ctx); err != nil {
			return err
		}
		defer c.createdBy(u.User, time.Now())
	}
	err := c.lab.Host(c.host).Do(ctx, a)
	if f := (*host.Failure)(nil); errors.As(err, &f) && strings.Contains(f.Output, "a lab host") {
		return unsupported(f.Output) // a limit of the service manager
	}
	return err
}

func show(unit string, u host.Unit, properties []string, bare bool) error {
	known := map[string]string{
		"ActiveState": u.Active, "SubState": u.Sub, "LoadState": u.Load, "UnitFileState": u.Enabled,
		"MainPID": strconv.Itoa(u.PID), "ExecMainStatus": strconv.Itoa(u.Exit), "FragmentPath": u.Path, "User": u.User,
		"Id": unit, "Group": u.Group, "WorkingDirectory": u.Dir, "DropInPaths": strings.Join(u.DropIns, " "),
		"NeedDaemonReload": map[bool]string{true: "yes", false: "no"}[u.Stale],
	}
	if len(properties) == 0 {
		return unsupported("name the properties with -p")
	}
	for _, name := range properties {
		value, ok := known[name]
		if !ok {
			return unsupported("property " + name)
		}
		if !bare {
			value = name + "=" + value
		}
		fmt.Println(value)
	}
	return nil
}

// signal sends a signal, by name or number, to the host's member.
func (c *call) signal(ctx context.Context, unit, name string) error {
	sig := unix.SignalNum("SIG" + strings.TrimPrefix(strings.ToUpper(name), "SIG"))
	if n, err := strconv.Atoi(name); err == nil {
		sig = syscall.Signal(n)
	} else if sig == 0 {
		return errors.ErrUnsupported
	}
	if member, err := c.memberUnit(ctx); err != nil || unit != member.Name {
		return cmp.Or(err, errors.ErrUnsupported)
	}
	if c.user == admin {
		return errNotRoot
	}
	c.recordOpenData(ctx)
	return c.lab.Member(ctx, c.host, sig)
}

// namesEtcd reports whether the arguments of pkill or pgrep select etcd. The hosts share one
// process table, so the real programs would find the members of all of them.
func namesEtcd(args []string) bool {
	args = slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return arg == "-x" || arg == "-f" })
	return len(args) == 1 && slices.Contains([]string{"etcd", "^etcd$", config.BinaryPath, "/usr/local/bin/etcd"}, args[0])
}

// pkill is also killall.
func (c *call) pkill(ctx context.Context, args []string) error {
	signal := "TERM"
	if len(args) > 1 && !namesEtcd(args) && strings.HasPrefix(args[0], "-") {
		signal, args = args[0][1:], args[1:]
	}
	if !namesEtcd(args) {
		return errors.ErrUnsupported
	}
	u, err := c.memberUnit(ctx)
	if err != nil {
		return err
	}
	return c.signal(ctx, u.Name, signal)
}

// pgrep is also pidof.
func (c *call) pgrep(ctx context.Context, args []string) error {
	if !namesEtcd(args) {
		return errors.ErrUnsupported
	}
	u, err := c.memberUnit(ctx)
	if err != nil || u.PID == 0 {
		return cmp.Or(err, error(exitStatus(1)))
	}
	fmt.Println(u.PID)
	return nil
}

// etcd is the built-in version, which only prints that version. A member needs a unit.
func (c *call) etcd(_ context.Context, args []string) error {
	if len(args) != 1 || strings.TrimLeft(args[0], "-") != "version" {
		return errors.ErrUnsupported
	}
	fmt.Println("etcd Version: " + machine.EmbeddedVersion())
	return nil
}

var logTime = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)`)

func (c *call) journalctl(ctx context.Context, args []string) error {
	set := flags("no-pager e/pager-end x/catalog l/full q/quiet a/all")
	unit, last := set.StringP("unit", "u", "", ""), set.IntP("lines", "n", -1, "")
	since, output := set.StringP("since", "S", "@0", ""), set.StringP("output", "o", "short", "")
	args, err := parse(set, args, 0)
	if err != nil || len(args) > 0 || *unit == "" || *output != "cat" && !strings.HasPrefix(*output, "short") {
		return cmp.Or(err, errors.ErrUnsupported)
	}
	from, ok := parseSince(*since, time.Now())
	if !ok {
		return unsupported("time " + *since)
	}
	name, _, err := c.unit(ctx, *unit)
	if err != nil {
		return err
	}
	text, err := os.ReadFile("/var/log/journal-" + name + ".log")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var lines []string
	for line := range strings.Lines(string(text)) {
		if at, _ := time.Parse(time.RFC3339Nano, logTime.FindString(line)); len(lines) > 0 || !at.Before(from) {
			lines = append(lines, line)
		}
	}
	if *last >= 0 {
		lines = lines[max(0, len(lines)-*last):]
	}
	fmt.Print(strings.Join(lines, ""))
	return nil
}

var timeAgo = regexp.MustCompile(`^-?(\d+) ?(?:(s)(?:ec|econd)?|(m)(?:in|inute)?|(h)(?:our)?)s?(?: ago)?$`)

func parseSince(text string, now time.Time) (time.Time, bool) {
	if m := timeAgo.FindStringSubmatch(text); m != nil {
		d, err := time.ParseDuration(strings.Join(m[1:], ""))
		return now.Add(-d), err == nil
	}
	if number, ok := strings.CutPrefix(text, "@"); ok {
		seconds, err := strconv.ParseInt(number, 10, 64)
		return time.Unix(seconds, 0), err == nil
	}
	at, err := time.Parse(time.DateTime, text)
	return at, err == nil
}
