package pghistory

import (
	"context"

	"github.com/etcdrill/etcdrill/internal/parallel"
)

// canBeUndone reports whether the data still exists, and can return.
func (d damage) canBeUndone() bool { return d == silence || d == missingData }

// copyData makes the copies that the damage olderData puts back. The instances are idle.
func (s *site) copyData(ctx context.Context) error {
	if s.victim == noHost || s.damage != olderData {
		return nil
	}
	s.copiedRows = s.shop.rowsWhere(func([]*instance) bool { return true })
	return parallel.Each(s.shop.instances, func(i *instance) error {
		// A file that PostgreSQL removes during the copy is a temporary one.
		return await(ctx, stepTimeout, func() error { return i.shell(ctx, "rm -rf /pg/older; cp -a /pg/data/. /pg/older") })
	})
}

// victimInstance returns the instance that the disaster damages, or nil.
func (s *site) victimInstance() *instance {
	for _, i := range s.inOrder() {
		role := replicaHost
		if i == s.shop.leader {
			role = primaryHost
		}
		if role == s.victim {
			return i
		}
	}
	return nil
}

const (
	crashPatroni = "systemctl kill --kill-whom=all --signal=KILL patroni || true; systemctl stop patroni\n"
	// The data directory may be a symbolic link.
	enterParentDir = `data=$(readlink -f /pg/data); cd "${data%/*}"` + "\n"
)

var damageScripts = map[damage]string{
	missingData: `mv "$data" volume; install -d -o postgres -g postgres -m 700 "$data"`,
	olderData:   `rm -r "$data"; mv /pg/older "$data"`,
	brokenData:  `[ ! -d "$data/pg_logical" ] || head -c 8 /dev/zero >"$data/pg_logical/replorigin_checkpoint"`,
}

// inflictDamage damages the victim. If its Patroni has run, it is started again and waits for etcd.
func (s *site) inflictDamage(ctx context.Context) error {
	i := s.victimInstance()
	if i == nil {
		return nil
	}
	s.log.Printf(damageWords[s.damage]+" It is %s on %s.", s.victim, i.name, i.Host())
	i.damage = s.damage
	switch s.damage {
	case silence:
		i.silent = true
		return i.Power(ctx, false)
	case olderData:
		s.shop.forgetDataOf(i, s.copiedRows)
	}
	if err := i.shell(ctx, crashPatroni+enterParentDir+damageScripts[s.damage]); err != nil || i.stopped {
		return err
	}
	return i.startPatroni(ctx)
}

// isExpectedBack reports whether an instance is out of reach for now, and returns after the first run.
func (s *site) isExpectedBack(i *instance) bool { return i.damage.canBeUndone() && s.fate == returns }

// undoDamage boots a silent host, or mounts a volume again.
func (s *site) undoDamage(ctx context.Context, i *instance) error {
	s.log.Printf("%s returns", i.name)
	wasSilent := i.silent
	i.damage = ""
	if wasSilent {
		return i.boot(ctx)
	}
	if err := i.shell(ctx, crashPatroni+enterParentDir+`rm -r "$data"; mv volume "$data"`); err != nil {
		return err
	}
	return i.startPatroni(ctx)
}
