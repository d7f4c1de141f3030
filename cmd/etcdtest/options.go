package etcdtest

import (
	"errors"
	"fmt"

	"github.com/etcdrill/etcdrill/scenarios"
)

// An Option configures Start, RunScenario or RunSuite.
type Option func(*settings) error

type settings struct {
	scenarios.SuiteSpec
	Start scenarios.Start
}

// WithMembers sets the number of members. The default is 3.
func WithMembers(n int) Option {
	return func(s *settings) error {
		if n < 1 {
			return fmt.Errorf("WithMembers(%d): a cluster needs at least one member", n)
		}
		s.Start.Hosts = n
		return nil
	}
}

// WithSpares gives the lab n more hosts, which can be added to the cluster.
func WithSpares(n int) Option {
	return func(s *settings) error {
		if n < 0 {
			return fmt.Errorf("WithSpares(%d): the number must not be negative", n)
		}
		s.Start.Spares = n
		return nil
	}
}

// WithVersion sets the version of etcd, such as "3.5.35". Other versions than the one that
// is linked in are built from source on first use, and are kept in the user's cache.
func WithVersion(version string) Option {
	return WithStart(func(s *scenarios.Start) { s.Etcd = version })
}

// WithInventory makes the cluster a twin of the one in an inventory file or directory: the
// same hosts, ports and variables, without secrets. The inventory is only read, and its
// hosts are never contacted. If it has several etcd groups, set Start.Group.
func WithInventory(path string) Option {
	return func(s *settings) error {
		if path == "" {
			return errors.New("WithInventory: the path is empty")
		}
		s.Inventory = path
		return nil
	}
}

// WithLab sets the kind of lab, as -lab of scenario:run does: "embedded", "loopback" or
// "container". The default is ETCDRILL_LAB, or else the kind that etcdrill would choose.
func WithLab(kind string) Option {
	return func(s *settings) error {
		s.Lab = kind
		return nil
	}
}

// WithSeed sets the seed of random choices, such as which follower a fault hits. The default
// is a random seed, which is logged.
func WithSeed(seed int64) Option {
	return func(s *settings) error {
		s.Seed = seed
		return nil
	}
}

// WithStart changes any other property of the initial cluster, such as Vars, or Disks for
// disk faults.
func WithStart(change func(*scenarios.Start)) Option {
	return func(s *settings) error {
		change(&s.Start)
		return nil
	}
}
