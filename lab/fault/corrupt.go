package fault

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/etcdunit"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop/host"
)

// Corrupt changes a value in the database of a role's member, where no checksum detects
// it, and compacts the key history so that the hashes differ. It then raises the CORRUPT
// alarm, as etcd's own corruption check would.
func Corrupt(who Role) Fault { return corrupt{who} }

type corrupt struct{ who Role }

func (c corrupt) String() string { return fmt.Sprintf("corrupt the data of %s", c.who) }
func (c corrupt) Kind() string   { return "corruption" }
func (c corrupt) Band() Band     { return Disk }
func (c corrupt) Roles() []Role  { return []Role{c.who} }

func (c corrupt) Probe(g *Ground) error {
	_, err := needs[Files](g, "access a host's files directly")
	return errors.Join(err, c.who.Check())
}

// The key to corrupt, and its text before and after the corruption. Both texts have the same
// length.
const (
	spoiltKey = "/etcdrill/spoilt"
	soundBit  = "as-it-was-written"
	wrongBit  = "as-nobody-wrote-i"
)

func (c corrupt) Plan(ctx context.Context, g *Ground) (Harm, error) {
	hosts, err := g.Cast.Hosts(ctx, g, c.who)
	if err != nil {
		return Harm{}, err
	}
	name := hosts[0]
	backend := filepath.Join(g.Lab.(Files).Root(name), g.paths(name).DataDir, "member", "snap", "db")
	return Harm{Hosts: hosts[:1], Passing: true, Effects: memberDamage(), Do: func(ctx context.Context) error {
		ctx, stop := context.WithTimeout(ctx, 2*time.Minute)
		defer stop()
		if err := onMember(ctx, g, name, func(m workload.Etcd) error {
			_, err := m.Put(ctx, spoiltKey, strings.Repeat(soundBit, 8))
			return err
		}); err != nil {
			return err
		}
		// A graceful stop commits the pending writes to the backend.
		if err := etcdunit.Do(ctx, hostIn(g.Lab, name), host.Systemctl{Verb: host.Stop}); err != nil {
			return err
		}
		if err := spoil(backend); err != nil {
			return err
		}
		if err := etcdunit.Do(ctx, hostIn(g.Lab, name), host.Systemctl{Verb: host.Start}); err != nil {
			return err
		}
		if err := awaitAnswer(ctx, g, name); err != nil {
			return err
		}
		return onMember(ctx, g, name, func(m workload.Etcd) error {
			r, err := m.Put(ctx, "/etcdrill/compacted", "x")
			if err == nil {
				_, err = m.Compact(ctx, r.Header.Revision, clientv3.WithCompactPhysical())
			}
			if err != nil {
				return err
			}
			return raiseCorrupt(ctx, m, g.clientURL(name))
		})
	}}, nil
}

func onMember(ctx context.Context, g *Ground, name string, do func(m workload.Etcd) error) error {
	m, err := g.Cast.Etcd(ctx, name)
	if err != nil {
		return err
	}
	defer m.Close()
	return do(m)
}

// spoil changes the value in the backend of a stopped member. The pages that hold keys have no
// checksum.
func spoil(backend string) error {
	content, err := os.ReadFile(backend)
	if err != nil {
		return err
	}
	if !bytes.Contains(content, []byte(soundBit)) {
		return fmt.Errorf("%s does not contain the value that was written", backend)
	}
	return os.WriteFile(backend, bytes.ReplaceAll(content, []byte(soundBit), []byte(wrongBit)), 0o600)
}

// raiseCorrupt raises the CORRUPT alarm for the member at endpoint.
func raiseCorrupt(ctx context.Context, m workload.Etcd, endpoint string) error {
	s, err := m.Status(ctx, endpoint)
	if err != nil {
		return err
	}
	_, err = pb.NewMaintenanceClient(m.ActiveConnection()).Alarm(ctx,
		&pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: s.Header.MemberId, Alarm: pb.AlarmType_CORRUPT})
	return err
}
