package container

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/etcdrill/etcdrill/lab/container/image"
)

// A Machine is one machine of a lab. Its methods control it from outside.
type Machine struct {
	lab  *Lab
	info MachineInfo
}

// Host returns the machine's name in the lab's inventory, which is also its address.
func (m *Machine) Host() string { return m.info.Host }

// Info describes the machine.
func (m *Machine) Info() MachineInfo { return m.info }

func (m *Machine) docker() client.APIClient { return m.lab.engine.docker }

// wrong wraps an error with the machine's name.
func (m *Machine) wrong(what string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s on machine %s: %w", what, m.info.Host, err)
}

// Run runs a command as root, without SSH, and returns its stdout. A non-zero exit status is
// returned as an error that includes all of the command's output.
func (m *Machine) Run(ctx context.Context, argv ...string) (string, error) {
	out, err := m.run(ctx, argv)
	return out, m.wrong(strings.Join(argv, " "), err)
}

// AwaitUp waits until the machine has booted and sshd is listening. A failed unit is not an
// error, because a caller that injects faults may expect it. AwaitUp waits only a few seconds
// for etcd, because without quorum etcd stays in the starting state until systemd gives up.
func (m *Machine) AwaitUp(ctx context.Context) error {
	// systemd creates its socket some time after it starts. --wait then waits for the rest of
	// the boot. The system state in its exit status is ignored.
	const wait = `until [ -S /run/systemd/private ]; do sleep 0.05; done
while timeout 5 systemctl is-system-running --wait >/dev/null; [ $? = 124 ]; do
	[ "$(systemctl list-jobs --no-legend | awk '$4 == "running" { print $2 }')" != etcd.service ] || break
done
until ss -Hltn 'sport = :22' | grep -q .; do sleep 0.05; done`
	_, err := m.run(ctx, []string{"/bin/sh", "-c", wait})
	if err == nil {
		return nil
	}
	if said := m.said(ctx); said != "" {
		err = fmt.Errorf("%w; console output: %s", err, said)
	}
	return m.wrong("wait for the boot", err)
}

// said returns the last lines of the container's console output.
func (m *Machine) said(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	r, err := m.docker().ContainerLogs(ctx, m.info.Container, client.ContainerLogsOptions{ShowStdout: true, ShowStderr: true, Tail: "10"})
	if err != nil {
		return ""
	}
	defer r.Close()
	var b bytes.Buffer
	_, _ = stdcopy.StdCopy(&b, &b, r)
	return strings.TrimSpace(b.String())
}

// Signal sends the named signal to all processes of a systemd unit. KILL simulates a crash,
// STOP a hang, and CONT ends the hang.
func (m *Machine) Signal(ctx context.Context, unit, signal string) error {
	_, err := m.run(ctx, []string{"systemctl", "kill", "--signal=" + signal, "--kill-whom=all", unit})
	return m.wrong("send "+signal+" to "+unit, err)
}

// Power turns the machine off, which crashes all of it, or turns it on and waits for it to
// boot. Everything in memory is lost: /run, /tmp, and /data if the machine has a Disk.
func (m *Machine) Power(ctx context.Context, on bool) error {
	if on {
		if _, err := m.docker().ContainerStart(ctx, m.info.Container, client.ContainerStartOptions{}); err != nil {
			return m.wrong("power on", err)
		}
		return m.AwaitUp(ctx)
	}
	m.lab.consoles.drop(m.info.Container)
	now := 0
	_, err := m.docker().ContainerStop(ctx, m.info.Container, client.ContainerStopOptions{Signal: "SIGKILL", Timeout: &now})
	return m.wrong("power off", err)
}

// Reboot shuts the machine down cleanly and waits until it has booted again. The boot ID
// changes.
func (m *Machine) Reboot(ctx context.Context) error {
	m.lab.consoles.drop(m.info.Container)
	patience := 30 // seconds until it is killed
	if _, err := m.docker().ContainerRestart(ctx, m.info.Container, client.ContainerRestartOptions{Timeout: &patience}); err != nil {
		return m.wrong("reboot", err)
	}
	return m.AwaitUp(ctx)
}

// Pause freezes all processes, as a hypervisor does during a migration. Connections stay open,
// but nothing responds.
func (m *Machine) Pause(ctx context.Context) error {
	m.lab.consoles.drop(m.info.Container) // the engine reports a paused container; a console would hang
	_, err := m.docker().ContainerPause(ctx, m.info.Container, client.ContainerPauseOptions{})
	return m.wrong("pause", err)
}

// Unpause undoes Pause.
func (m *Machine) Unpause(ctx context.Context) error {
	_, err := m.docker().ContainerUnpause(ctx, m.info.Container, client.ContainerUnpauseOptions{})
	return m.wrong("unpause", err)
}

// Disconnect detaches the machine from the network, like unplugging its cable.
func (m *Machine) Disconnect(ctx context.Context) error {
	_, err := m.docker().NetworkDisconnect(ctx, m.lab.info.Network, client.NetworkDisconnectOptions{Container: m.info.Container})
	return m.wrong("disconnect", err)
}

// Connect undoes Disconnect. The machine keeps its address.
func (m *Machine) Connect(ctx context.Context) error {
	_, err := m.docker().NetworkConnect(ctx, m.lab.info.Network, client.NetworkConnectOptions{
		Container: m.info.Container, EndpointConfig: endpoint(netip.MustParseAddr(m.info.Host))})
	if err == nil && m.running(ctx) {
		// Like the boot script, remove the default route that some engines add.
		_, err = m.run(ctx, []string{"ip", "route", "flush", "exact", "0.0.0.0/0"})
	}
	return m.wrong("connect", err)
}

func (m *Machine) running(ctx context.Context) bool {
	r, err := m.docker().ContainerInspect(ctx, m.info.Container, client.ContainerInspectOptions{})
	return err == nil && r.Container.State != nil && r.Container.State.Running && !r.Container.State.Paused
}

// table is the nftables table that holds all blocks.
const table = "etcdrill"

// RejectPort makes the machine's packet filter reject the traffic to a TCP port, including that of established
// connections, until Unblock is called. Loopback is not affected.
func (m *Machine) RejectPort(ctx context.Context, port int) error {
	const rules = `add table inet %[1]s
add chain inet %[1]s in { type filter hook input priority 0; policy accept; }
add rule inet %[1]s in iifname != lo tcp dport %[2]d counter reject with tcp reset
`
	_, err := m.run(ctx, []string{"/bin/sh", "-c", "nft -f - <<'END'\n" + fmt.Sprintf(rules, table, port) + "END\n"})
	return m.wrong("block traffic", err)
}

// Unblock removes all blocks.
func (m *Machine) Unblock(ctx context.Context) error {
	_, err := m.run(ctx, []string{"/bin/sh", "-c", fmt.Sprintf("nft add table inet %[1]s && nft delete table inet %[1]s", table)})
	return m.wrong("unblock traffic", err)
}

// A Drop specifies incoming traffic for a machine's packet filter to drop.
type Drop struct {
	From  string // source address
	Ports []int  // source or destination TCP ports; empty means all traffic
}

// Lose makes the machine's packet filter drop exactly the given incoming traffic. It replaces
// all earlier rules, including those of RejectPort.
func (m *Machine) Lose(ctx context.Context, drops ...Drop) error {
	var rules strings.Builder
	// The rules are replaced atomically, in one transaction.
	fmt.Fprintf(&rules, "add table inet %[1]s\ndelete table inet %[1]s\n", table)
	if len(drops) > 0 {
		fmt.Fprintf(&rules, "add table inet %[1]s\nadd chain inet %[1]s in { type filter hook input priority 0; policy accept; }\n", table)
	}
	for _, d := range drops {
		matches := []string{""}
		if len(d.Ports) > 0 {
			ports := strings.Trim(strings.ReplaceAll(fmt.Sprint(d.Ports), " ", ", "), "[]")
			matches = []string{fmt.Sprintf(" tcp dport { %s }", ports), fmt.Sprintf(" tcp sport { %s }", ports)}
		}
		for _, match := range matches {
			fmt.Fprintf(&rules, "add rule inet %s in ip saddr %s%s counter drop\n", table, d.From, match)
		}
	}
	_, err := m.run(ctx, []string{"/bin/sh", "-c", "nft -f - <<'END'\n" + rules.String() + "END\n"})
	return m.wrong("lose traffic", err)
}

var dropped = regexp.MustCompile(`ip saddr (\S+) .*counter packets (\d+) `)

// Lost returns the number of packets dropped since Lose was called, by source address.
func (m *Machine) Lost(ctx context.Context) (map[string]int64, error) {
	out, err := m.run(ctx, []string{"/bin/sh", "-c", fmt.Sprintf("nft list table inet %s 2>/dev/null || true", table)})
	if err != nil {
		return nil, m.wrong("count lost traffic", err)
	}
	lost := map[string]int64{}
	for _, found := range dropped.FindAllStringSubmatch(out, -1) {
		n, err := strconv.ParseInt(found[2], 10, 64)
		if err != nil {
			return nil, m.wrong("count lost traffic", err)
		}
		lost[found[1]] += n
	}
	return lost, nil
}

// Limits are the resource limits of a machine.
type Limits struct {
	CPUs   float64 // may be fractional; 0 means no limit
	Memory int64   // in bytes, enforced by the kernel's OOM killer; 0 means no limit
}

// Limit sets the machine's resource limits. A zero Limits removes them.
func (m *Machine) Limit(ctx context.Context, l Limits) error {
	const period = 100_000 // microseconds
	// The engine cannot remove a memory limit, so the host's total memory stands for no limit.
	// The swap limit includes memory and must be set too, or the kernel rejects the update.
	r := container.Resources{CPUPeriod: period, CPUQuota: -1, Memory: m.lab.engine.memory, MemorySwap: m.lab.engine.memory}
	if l.CPUs > 0 {
		r.CPUQuota = int64(l.CPUs * period)
	}
	if l.Memory > 0 {
		r.Memory, r.MemorySwap = l.Memory, l.Memory
	}
	_, err := m.docker().ContainerUpdate(ctx, m.info.Container, client.ContainerUpdateOptions{Resources: &r})
	return m.wrong("limit", err)
}

// filler is the file that Fill writes to use up space.
const filler = "/data/.etcdrill-filler"

// Fill fills /data until only leave bytes are free. The machine's spec must have a Disk.
// Otherwise /data is on the Docker host's disk, and the error wraps errors.ErrUnsupported.
func (m *Machine) Fill(ctx context.Context, leave int64) error {
	if m.info.Disk == 0 {
		return m.wrong("fill /data", fmt.Errorf("%w: it is the Docker host's own disk; set Disk in the machine's spec", errors.ErrUnsupported))
	}
	_, err := m.run(ctx, []string{"/bin/sh", "-c", fmt.Sprintf(
		`set -e; free=$(df --output=avail -B1 /data | tail -1); want=$((free - %d)); if [ "$want" -gt 0 ]; then dd if=/dev/zero of=%s bs=1M iflag=count_bytes count="$want" oflag=append conv=notrunc status=none; fi`, leave, filler)})
	return m.wrong("fill /data", err)
}

// Free undoes Fill.
func (m *Machine) Free(ctx context.Context) error {
	_, err := m.run(ctx, []string{"rm", "-f", filler})
	return m.wrong("free /data", err)
}

// Rekey gives the machine a new SSH host key, as a reinstallation would. The lab's known_hosts
// keeps the old key.
func (m *Machine) Rekey(ctx context.Context) error {
	key, err := newKey(m.info.Host)
	if err != nil {
		return err
	}
	err = m.lab.engine.put(ctx, m.info.Container, "/etc/ssh",
		entry{"ssh_host_ed25519_key", 0o600, key.private},
		entry{"ssh_host_ed25519_key.pub", 0o644, []byte(key.public + "\n")})
	if err == nil {
		_, err = m.run(ctx, []string{"systemctl", "restart", "ssh.service"}) // existing sessions stay open
	}
	return m.wrong("change the host key", err)
}

// Programs returns a local directory with the etcd, etcdctl and etcdutl binaries of a version,
// built for the lab's machines. If they are not cached, it builds them and reports that to
// log, which may be nil.
func (l *Lab) Programs(ctx context.Context, version string, log io.Writer) (string, error) {
	arch, err := image.Arch(ctx, l.engine.docker)
	if err != nil {
		return "", err
	}
	return image.Etcd(ctx, l.info.Cache, version, arch, log)
}

// Install installs another version of etcd on the machine. As with a package manager, running
// processes keep the old version. The version is built if it is not cached.
func (m *Machine) Install(ctx context.Context, version string) error {
	return m.wrong("install etcd "+version, m.bring(ctx, version, "/usr/bin"))
}

// bring copies the binaries of an etcd version into a directory on the machine.
func (m *Machine) bring(ctx context.Context, version, dir string) error {
	bin, err := m.lab.Programs(ctx, version, nil)
	if err != nil {
		return err
	}
	var entries []entry
	for _, name := range []string{"etcd", "etcdctl", "etcdutl"} {
		b, err := os.ReadFile(filepath.Join(bin, name))
		if err != nil {
			return err
		}
		entries = append(entries, entry{name, 0o755, b})
	}
	return m.lab.engine.put(ctx, m.info.Container, dir, entries...)
}

// entry is a file to copy into a container.
type entry struct {
	name    string // relative to the target directory
	mode    int64
	content []byte
}

// put copies files into a directory of a container, owned by root.
func (e engine) put(ctx context.Context, container, dir string, all ...entry) error {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, f := range all {
		if err := w.WriteHeader(&tar.Header{Name: f.name, Mode: f.mode, Size: int64(len(f.content)), ModTime: time.Now()}); err != nil {
			return err
		}
		if _, err := w.Write(f.content); err != nil {
			return err
		}
	}
	if err := w.Close(); err != nil {
		return err
	}
	_, err := e.docker.CopyToContainer(ctx, container, client.CopyToContainerOptions{DestinationPath: dir, Content: &b})
	return err
}

// Heal removes all faults that it finds on the machine, and returns a line for each. A machine
// that is powered off stays off.
func (m *Machine) Heal(ctx context.Context) ([]string, error) {
	r, err := m.docker().ContainerInspect(ctx, m.info.Container, client.ContainerInspectOptions{})
	if errdefs.IsNotFound(err) {
		return nil, m.wrong("heal", ErrGone)
	}
	if err != nil {
		return nil, m.wrong("heal", err)
	}
	var did []string
	mend := func(what string, how func(context.Context) error) error {
		err := how(ctx)
		if err == nil {
			did = append(did, m.info.Host+": "+what)
		}
		return err
	}
	c := r.Container
	if c.State != nil && c.State.Paused {
		if err := mend("unpaused", m.Unpause); err != nil {
			return did, err
		}
	}
	if c.NetworkSettings != nil && c.NetworkSettings.Networks[m.lab.info.Network] == nil {
		if err := mend("connected", m.Connect); err != nil {
			return did, err
		}
	}
	if h := c.HostConfig; h != nil && (h.CPUQuota > 0 || h.Memory > 0 && h.Memory < m.lab.engine.memory) {
		if err := mend("limits removed", func(ctx context.Context) error { return m.Limit(ctx, Limits{}) }); err != nil {
			return did, err
		}
	}
	if c.State == nil || !c.State.Running {
		return did, nil
	}
	found, err := m.run(ctx, []string{"/bin/sh", "-c",
		fmt.Sprintf("nft list table inet %s >/dev/null 2>&1 && echo blocks; test -e %s && echo filler; true", table, filler)})
	if err != nil {
		return did, m.wrong("heal", err)
	}
	if strings.Contains(found, "blocks") {
		if err := mend("traffic unblocked", m.Unblock); err != nil {
			return did, err
		}
	}
	if strings.Contains(found, "filler") {
		if err := mend("/data freed", m.Free); err != nil {
			return did, err
		}
	}
	return did, nil
}
