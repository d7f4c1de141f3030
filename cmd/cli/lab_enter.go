package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/sop/interrupt"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/view"
)

// enterLab runs this command line inside the embedded lab that the inventory names, and
// exits with its status. It returns if there is no such lab, or if this process is
// inside already. A lab has no route to production.
func (p Program) enterLab() {
	path, err := inventoryPath()
	if err != nil {
		return // the target reports it
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return
	}
	socket, ok := embedded.SocketOf(content)
	if !ok || os.Getenv(envInside) == socket {
		return
	}
	status, err := p.runInLab(socket)
	if err != nil {
		fmt.Fprintln(p.Stderr, "Error:", labGone(path, socket, err))
		status = output.ExitInfrastructure
	}
	os.Exit(status)
}

func (p Program) runInLab(socket string) (int, error) {
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, interrupt.Signals()...)
	parentGone := orphaned()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	lab, err := embedded.OpenSocket(ctx, socket)
	if err != nil {
		return 0, err
	}
	exe, err := os.Executable()
	if err != nil {
		return 0, err
	}
	env := append(childEnvironment(p.name()), envInside+"="+socket, envCallerNet+"="+ownNetwork())
	inner, err := lab.Exec(ctx, embedded.Admin, append([]string{exe}, p.Args[1:]...), env, "", os.Stdin, os.Stdout, os.Stderr)
	if err != nil {
		return 0, err
	}
	for {
		var sig os.Signal
		select {
		case <-inner.Done():
			return inner.Wait()
		case sig = <-signals:
		case <-parentGone:
			sig, parentGone = syscall.SIGTERM, nil
		}
		if err := inner.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
			return 0, err
		}
	}
}

func labGone(path, socket string, err error) error {
	return fmt.Errorf("%w: inventory %s belongs to the lab at %s, which does not answer (%w): create a new lab with lab:up", view.ErrInfrastructure, path, socket, err)
}

// ownNetwork identifies the network namespace of this process. It is empty on a system without namespaces.
func ownNetwork() string {
	name, _ := os.Readlink("/proc/self/ns/net")
	return name
}

// callerIsOutsideLab reports whether the caller's shell has another network than this process, which is in a lab.
func callerIsOutsideLab() bool {
	caller := os.Getenv(envCallerNet)
	return caller != "" && caller != ownNetwork()
}
