package container

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"

	"github.com/etcdrill/etcdrill/lab/container/image"
)

// A Check is the result of testing one prerequisite of a container lab.
type Check struct {
	Name   string
	OK     bool
	Needed bool   // a lab cannot run without it
	Detail string // what was observed, or the reason for the failure
	Fix    string // how to fix it; empty if the check passed
}

// Doctor tests the prerequisites of a container lab, and reports for each whether it is met
// and how to fix it if not. It builds no image. If the image exists, Doctor starts a complete
// lab. Otherwise it checks what is needed to build the image.
func Doctor(ctx context.Context, root, cache string) []Check {
	var all []Check
	add := func(name string, fix string, detail string, err error) bool {
		c := Check{Name: name, OK: err == nil, Needed: true, Detail: detail}
		if err != nil {
			c.Detail, c.Fix = err.Error(), fix
		}
		all = append(all, c)
		return err == nil
	}
	e, err := connect(ctx)
	if !add("Docker engine", "see above; the embedded lab needs no Docker", "", err) {
		return all
	}
	defer e.close()
	groups := "cgroup v1"
	if e.unified {
		groups = "cgroup v2"
	}
	v, err := e.docker.ServerVersion(ctx, client.ServerVersionOptions{})
	all[0].Detail = fmt.Sprintf("%s at %s, %s", v.Version, e.docker.DaemonHost(), groups)
	if !add("engine's version", "see above", v.Os+"/"+v.Arch, err) {
		return all
	}
	ssh, err := exec.LookPath("ssh")
	add("ssh", "install openssh-client, which is needed to reach the hosts", ssh, err)

	ref, err := image.Ref(image.Machine, image.DefaultEtcd, v.Arch)
	there := false
	if err == nil {
		there, err = image.Have(ctx, e.docker, ref)
	}
	if !add("image of a host", "see above", ref+" is there", err) {
		return all
	}
	if !there {
		c := &all[len(all)-1]
		c.OK, c.Needed, c.Detail = false, false, ref+" does not exist; the first lab builds it, which takes a few minutes"
		c.Fix = "no action is needed if the checks below pass"
		gocmd, err := exec.LookPath("go")
		add("go, to build etcd", "install Go, or build the image elsewhere and docker load it", gocmd, err)
		add("Debian base image", "let the engine reach a registry, or run lab:up once as root on Debian", image.Base, tryBase(ctx, e))
		return all
	}
	began := time.Now()
	detail, err := tryLab(ctx, root, cache)
	add("a complete container lab", "report this as a bug, with the output above",
		fmt.Sprintf("%s, all in %v", detail, time.Since(began).Round(100*time.Millisecond)), err)
	return all
}

// tryBase checks that the base image exists or can be built. It does not check a registry,
// which would require pulling the whole image.
func tryBase(ctx context.Context, e engine) error {
	_, err := e.docker.ImageInspect(ctx, image.Base)
	if err == nil || !errdefs.IsNotFound(err) {
		return err
	}
	if _, err := exec.LookPath("apt-get"); err == nil && os.Geteuid() == 0 {
		return nil
	}
	return errors.New("it is missing and must be pulled from a registry, since this user cannot run debootstrap")
}

// tryLab creates a lab with one machine, connects to it over SSH, and removes the lab.
func tryLab(ctx context.Context, root, cache string) (detail string, err error) {
	began := time.Now()
	lab, err := Up(ctx, Spec{
		Root: root, Cache: cache, Machines: []MachineSpec{{Host: "10.10.10.10"}},
		Inventory: []byte("etcd: { hosts: { 10.10.10.10: { etcd_seq: 1 } } }\n"),
	})
	if err != nil {
		return "", err
	}
	end, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	defer func() { err = errors.Join(err, lab.Down(end)) }()
	i := lab.Info()
	detail = fmt.Sprintf("1 machine up in %v", time.Since(began).Round(100*time.Millisecond))
	if i.Gate != "" {
		detail += " behind the gate " + i.Gate
	}
	out, err := exec.CommandContext(ctx, "ssh", "-F", i.SSHConfig, "-o", "BatchMode=yes", i.Hosts[0], "sudo", "-n", "systemctl", "is-system-running").CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("ssh and sudo: %w: %s", err, out)
	}
	return detail + ", reached by ssh, with root through sudo", nil
}
