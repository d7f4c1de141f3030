//go:build linux

package bench

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/lab/workload/loopback"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// baselineCluster is a cluster without a lab. Its members use the same binary, certificates and files as
// in a lab, but run on this machine's loopback interface. It is the baseline for measuring a
// lab's links.
type baselineCluster struct {
	machines  map[string]*machine.Machine
	endpoints []string
	dial      workload.Dial
}

// startBaseline creates a three-member cluster under dir.
func startBaseline(ctx context.Context, dir, executable string) (p *baselineCluster, err error) {
	defer func() {
		if err != nil {
			p.close()
			p, err = nil, fmt.Errorf("start members on plain loopback: %w", err)
		}
	}()
	p = &baselineCluster{machines: map[string]*machine.Machine{}}
	hosts := plainHosts()
	// Each member also listens for clients on 127.0.0.1, so each needs its own port.
	ports, err := freePorts(len(hosts))
	if err != nil {
		return p, err
	}
	var text strings.Builder
	text.WriteString("etcd:\n  hosts:\n")
	for i, h := range hosts {
		m, err := machine.New(machine.Config{Name: h, Root: filepath.Join(dir, h), Executable: executable})
		if err != nil {
			return p, err
		}
		p.machines[h] = m
		p.endpoints = append(p.endpoints, fmt.Sprintf("https://%s:%d", h, ports[i]))
		fmt.Fprintf(&text, "    %s: { etcd_seq: %d, etcd_port: %d }\n", h, i+1, ports[i])
	}
	file := filepath.Join(dir, "pigsty.yml")
	if err := os.WriteFile(file, []byte(text.String()), 0o600); err != nil {
		return p, err
	}
	keys := pki.DirAt(filepath.Join(dir, "files", "pki"))
	site := &observe.Site{
		Inventory: file, Group: "etcd", Edit: "none", State: filepath.Join(dir, ".etcdrill"), PKI: keys.Root,
		Hosts: func(spec inventory.Host) (host.Host, error) { return p.machines[spec.Name], nil },
		Dial: func(_ context.Context, endpoint string) (observe.Etcd, error) {
			config, err := rig.ClientTLS(keys)
			if err != nil {
				return nil, err
			}
			return observe.DialMember(clientv3.Config{TLS: config, DialTimeout: 2 * time.Second}, endpoint, nil)
		},
		Now: time.Now, Random: rand.Reader, Deadlines: plan.StandardDeadlines(),
		Self: observe.Holder{User: "bench", Host: "admin", BootID: "lab", PID: os.Getpid(), Run: "plain"},
	}
	defer site.Close()
	token, err := config.NewToken(time.Now(), rand.Reader)
	if err != nil {
		return p, err
	}
	run := engine.Runner{Site: site, Run: "plain", Poll: 50 * time.Millisecond, Journal: journal.JournalFunc(func(journal.Record) error { return nil })}
	if _, err := run.Do(ctx, lifecycle.CreateCluster{Token: token, Stamp: plan.Stamp(time.Now())}); err != nil {
		return p, err
	}
	config, err := rig.ClientTLS(keys)
	p.dial = workload.Dialer{TLS: config}.Dial
	return p, err
}

// plainHosts returns three loopback addresses that are specific to this process and lower than
// those of labs.
func plainHosts() []string {
	first := net.ParseIP(loopback.Host()).To4()
	var hosts []string
	for i := range 3 {
		hosts = append(hosts, net.IPv4(127, first[1]%16+byte(16*(i+1)), first[2], first[3]).String())
	}
	return hosts
}

// freePorts returns n free ports. It keeps each open until it has found all.
func freePorts(n int) ([]int, error) {
	var ports []int
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, fmt.Errorf("find a port: %w", err)
		}
		defer l.Close()
		ports = append(ports, l.Addr().(*net.TCPAddr).Port)
	}
	return ports, nil
}

// close stops the members.
func (p *baselineCluster) close() {
	for _, m := range p.machines {
		m.Close()
	}
}
