package fake

//lint:file-ignore ST1005 the errors have the texts of systemd and other programs

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/view"
)

// This file has etcd's unit, and the power of its host.

func (m *Machine) Masked() bool {
	n := m.Files[m.W.unitPath()]
	return n != nil && n.link == "/dev/null"
}

// UnitFiles returns what systemd would load now.
func (m *Machine) UnitFiles() string {
	n := m.Files[m.W.unitPath()]
	switch {
	case n == nil:
		return "not-found"
	case n.link != "":
		return "masked"
	}
	text := string(n.Content)
	if d := m.Files[config.JoinDropInPath]; d != nil {
		text += "\n# drop-in\n" + string(d.Content)
	}
	return text
}

// load loads the unit if it is not loaded yet, as systemd does when a unit is queried.
func (m *Machine) load() {
	if m.Known == "" || m.Known == "not-found" && m.Proc == nil {
		m.Reload()
	}
}

func (m *Machine) Reload() {
	if m.Patroni != nil {
		m.Patroni.hasStartBlock = m.Files[view.StartBlockPath(config.PatroniUnit)] != nil
	}
	m.Known = m.UnitFiles()
	m.patient = strings.Contains(m.Known, "TimeoutStartSec=infinity")
}

// These values match the unit that package config writes.
const (
	startTimeout = 60 * time.Second
	restartDelay = 5 * time.Second
)

func (m *Machine) tick(now time.Time) (moved bool) {
	p := m.Proc
	if p != nil && !m.stopping.IsZero() && !now.Before(m.stopping) {
		m.stopping = time.Time{}
		p.End(true)
		m.Exit, m.Failed = 0, false
		if m.restarts {
			m.restarts = false
			m.Start(now)
		}
		return true
	}
	if p != nil && !p.exitAt.IsZero() && !now.Before(p.exitAt) {
		m.exited(p, p.code, now)
		return true
	}
	if p != nil && !p.Ready && !m.patient && now.Sub(p.Since) >= startTimeout {
		m.exited(p, 15, now)
		return true
	}
	if p == nil && !m.again.IsZero() && !now.Before(m.again) {
		m.again = time.Time{}
		m.Start(now)
		return true
	}
	if p != nil && !p.Booted && p.exitAt.IsZero() && now.Sub(p.Since) >= bootTime {
		p.bootUp(now)
		return true
	}
	return m.W.TracksData && m.Linked() && p.meetPeers(now)
}

// exited records the exit of a process and simulates Restart=on-failure.
func (m *Machine) exited(p *Process, code int, now time.Time) {
	p.End(false)
	m.Exit, m.Failed = code, code != 0
	m.stopping, m.restarts = time.Time{}, false
	if code != 0 {
		m.again = now.Add(restartDelay)
	}
}

// Is sets the version of the installed etcd and of the running process.
func (m *Machine) Is(version string) {
	m.Version = version
	if m.Proc != nil {
		m.Proc.Version = version
	}
}

func (m *Machine) Start(now time.Time) {
	m.W.pids++
	m.Failed, m.Exit, m.again = false, 0, time.Time{}
	m.Proc = &Process{M: m, Pid: 1000 + m.W.pids, Since: now, Version: m.Version}
	if m.Broken != 0 {
		m.Proc.exitAt, m.Proc.code = now.Add(bootTime), m.Broken
	}
}

// PowerOff simulates a power loss.
func (m *Machine) PowerOff() {
	m.W.Mu.Lock()
	defer m.W.Mu.Unlock()
	m.W.Tick()
	if m.Proc != nil {
		m.Proc.End(false)
	}
	m.On, m.again, m.stopping, m.restarts = false, time.Time{}, time.Time{}, false
}

// PowerOn boots the machine, and starts etcd if its unit is enabled.
func (m *Machine) PowerOn() {
	m.W.Mu.Lock()
	defer m.W.Mu.Unlock()
	m.On = true
	m.Boot++
	m.Claim = host.Claim{}
	m.Reload()
	if m.Files[m.W.wantsPath()] != nil && !m.Masked() {
		m.Start(time.Now())
	}
}

// Kill simulates SIGKILL to etcd, without an automatic restart.
func (m *Machine) Kill() {
	m.W.Mu.Lock()
	defer m.W.Mu.Unlock()
	m.W.Tick()
	if m.Proc != nil {
		m.Proc.End(false)
	}
	m.Failed, m.Exit, m.again, m.stopping, m.restarts = true, 9, time.Time{}, time.Time{}, false
}

func (m *Machine) Unit() host.Unit {
	m.load()
	u := host.Unit{Active: "inactive", Sub: "dead", Load: "loaded", Exit: m.Exit, Path: m.W.unitPath(), Env: m.Env, Args: m.Reloaded[m.W.UnitName].Args}
	u.Dependents = m.Reloaded[m.W.UnitName].Dependents
	switch m.Known {
	case "not-found":
		u.Load, u.Path, u.Env = "not-found", "", nil
	case "masked":
		u.Load, u.Path, u.Env = "masked", "", nil
	}
	switch {
	case m.Masked():
		u.Enabled = "masked"
	case m.Files[m.W.unitPath()] == nil:
		u.Enabled = ""
	case m.Files[m.W.wantsPath()] != nil:
		u.Enabled = "enabled"
	default:
		u.Enabled = "disabled"
	}
	u.Stale = m.Known != m.UnitFiles()
	switch p := m.Proc; {
	case m.ByHand:
	case p != nil:
		u.PID, u.Since = p.Pid, p.Since.Add(m.Skew)
		switch {
		case !m.stopping.IsZero():
			u.Active, u.Sub = "deactivating", "stop-sigterm"
		case p.Ready:
			u.Active, u.Sub = "active", "running"
		default:
			u.Active, u.Sub = "activating", "start"
		}
	case !m.again.IsZero():
		u.Active, u.Sub = "activating", "auto-restart"
	case m.Failed:
		u.Active, u.Sub = "failed", "failed"
	}
	return u
}

const (
	StopTime = 80 * time.Millisecond
	bootTime = 100 * time.Millisecond
)

func (m *Machine) Systemctl(a host.Systemctl) error {
	now := time.Now()
	if a.Unit != m.W.UnitName && a.Unit != "" {
		return m.clientSystemctl(a)
	}
	m.load()
	if m.ByHand && slices.Contains([]host.Verb{host.Start, host.Stop, host.Restart}, a.Verb) {
		if m.Proc != nil {
			return nil
		}
		m.ByHand = false
	}
	file := m.Files[m.W.unitPath()]
	switch a.Verb {
	case host.DaemonReload:
		m.Reload()
	case host.Start, host.Restart:
		switch {
		case m.Known == "masked":
			return errors.New("Failed to start etcd.service: Unit etcd.service is masked.")
		case m.Known == "not-found":
			return errors.New("Failed to start etcd.service: Unit etcd.service not found.")
		case m.Proc == nil:
			m.Start(now)
		case a.Verb == host.Restart:
			m.restarts = true
			if m.stopping.IsZero() {
				m.stopping = now.Add(StopTime)
			}
		}
	case host.Stop:
		if m.Known == "not-found" && m.Proc == nil {
			return errors.New("Failed to stop etcd.service: Unit etcd.service not loaded.")
		}
		m.again, m.restarts = time.Time{}, false
		if m.Proc != nil && m.stopping.IsZero() {
			m.stopping = now.Add(StopTime)
		}
	case host.Enable:
		switch {
		case m.Masked():
			return errors.New("Failed to enable unit: Unit file /etc/systemd/system/etcd.service is masked.")
		case file == nil:
			return errors.New("Failed to enable unit: Unit file etcd.service does not exist.")
		}
		m.Files[m.W.wantsPath()] = &Node{link: m.W.unitPath()}
		m.Reload()
	case host.Disable:
		if file == nil {
			return errors.New("Failed to disable unit: Unit file etcd.service does not exist.")
		}
		delete(m.Files, m.W.wantsPath())
		m.Reload()
	case host.Mask:
		if file != nil && file.link == "" {
			return errors.New("Failed to mask unit: File /etc/systemd/system/etcd.service already exists.")
		}
		m.Files[m.W.unitPath()] = &Node{link: "/dev/null"}
		m.Reload()
	case host.Unmask:
		if m.Masked() {
			delete(m.Files, m.W.unitPath())
		}
		m.Reload()
	case host.ResetFailed:
		m.Failed, m.Exit = false, 0
	default:
		return fmt.Errorf("Unknown command verb %s.", a.Verb)
	}
	return nil
}

func (w *world) unitPath() string { return config.Layout{Unit: w.UnitName}.UnitPath() }

// wantsPath is the link that enables the members' unit.
func (w *world) wantsPath() string { return path.Join(path.Dir(WantsPath), w.UnitName) }
