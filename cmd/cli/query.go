package cli

import (
	"cmp"
	"context"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/output/describe"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/view"
)

// query observes the cluster once, changes nothing, and passes the result to show.
func (p Program) query(ctx context.Context, c command.Call, scope view.Scope, show func(*session, view.View) error) error {
	s, err := p.open(ctx, c, readHosts())
	if err != nil {
		return failed(err)
	}
	defer s.close()
	v, err := s.observe(ctx, scope)
	if err != nil {
		return failed(err)
	}
	return failed(show(s, v))
}

func everything() view.Scope { return view.Scope{AllHosts: true, Hash: true, DiskLatency: true} }

func (p Program) alarmList(ctx context.Context, c command.Call) error {
	return p.query(ctx, c, everything(), func(s *session, v view.View) error {
		alarms := maintenance.AlarmsOf(diagnose.Investigate(ctx, s.site.Observer(), v))
		if c.Bool("json") {
			return s.printJSON(alarms)
		}
		_, err := fmt.Fprint(s.Stdout, alarms.TextFor(s.caller()))
		return err
	})
}

func (p Program) clientEnv(ctx context.Context, c command.Call) error {
	install := c.Bool("install") || c.Bool("plan") || c.Bool("rehearse")
	switch {
	case install && c.Bool("check"):
		return exitf(output.ExitUsage, "clientEnv: -check cannot be combined with -install, -plan or -rehearse")
	case install:
		return p.perform(ctx, c)
	case c.Bool("check"):
		return p.query(ctx, c, view.Scope{}, func(s *session, v view.View) error { return s.checkClient(ctx, v) })
	}
	return p.query(ctx, c, view.Scope{}, (*session).printClientEnv)
}

// checkClient does what a client does, through every voter.
func (s *session) checkClient(ctx context.Context, v view.View) error {
	s.site.Self.Run = journal.RunStamp(s.began) + "-clientEnv"
	lines, err := describe.CheckClient(ctx, s.site.Observer(), v)
	for _, line := range lines {
		fmt.Fprintln(s.Stdout, line)
	}
	return err
}

func (s *session) printClientEnv(v view.View) error {
	files, notes := describe.ReadableClient(s.site.Observer(), v, !s.inLab) // this machine's certificates are for production
	env, warning := describe.ClientEnv(v, files)
	if warning != "" {
		notes = append(notes, warning)
	}
	if err := env.Check(); err != nil {
		return err
	}
	login, export := s.clientLogin(v)
	if login.Note != "" {
		notes = append(notes, login.Note)
	}
	if s.lab != nil && callerIsOutsideLab() {
		// There, the lab's addresses are production's. Without any endpoint, etcdctl would use an earlier one, or localhost.
		env.Endpoints = []string{"unix:///nonexistent/run-etcdctl-in-lab-shell"}
		notes = append(notes, "this shell cannot reach the lab, so etcdctl gets an endpoint that leads nowhere; run etcdctl in lab:shell")
	}
	for _, n := range notes {
		fmt.Fprintln(s.Stderr, "warning: "+n)
	}
	if s.call.Bool("json") {
		return s.printJSON(map[string]any{"endpoints": env.Endpoints, "cacert": env.CAFile, "cert": env.CertFile, "key": env.KeyFile,
			"auth": login.Needed, "password_file": login.PasswordFile, "warnings": notes})
	}
	_, err := s.Stdout.Write(append(env.Render(), export...))
	return err
}

func (p Program) sudoers(ctx context.Context, c command.Call) error {
	s, err := p.open(ctx, c, readHosts())
	if err != nil {
		return failed(err)
	}
	defer s.close()
	rules := describe.SudoRules(s.inv, s.group, cmp.Or(c.Text("user"), engine.Self().User), ssh.SudoCommand)
	if len(rules) == 0 {
		fmt.Fprintln(p.Stderr, "no host needs sudo: the inventory logs in as root, or sets ansible_become: false")
		return nil
	}
	text, err := config.Sudoers(rules)
	if err != nil {
		return exit(output.ExitUsage, err)
	}
	_, err = p.Stdout.Write(text)
	return failed(err)
}
