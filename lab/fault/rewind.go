package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/lab/etcdutl"
	"github.com/etcdrill/etcdrill/lab/workload"
)

// Rewind saves a snapshot, writes n revisions, and restores all members from that snapshot as
// "etcdutl snapshot restore" does without --bump-revision. So the cluster's revision goes back.
func Rewind(n int) Fault { return rewind{n} }

type rewind struct{ revisions int }

func (r rewind) String() string {
	return fmt.Sprintf("restore a snapshot that is %d revisions old, without a revision bump", r.revisions)
}
func (rewind) Kind() string     { return "rewind" }
func (rewind) Band() Band       { return Disk }
func (rewind) Roles() []Role    { return []Role{Voters} }
func (r rewind) Source() string { return fmt.Sprintf("fault.Rewind(%d)", r.revisions) }

func (rewind) Probe(g *Ground) error {
	_, err := needs[Files](g, "access a host's files directly")
	return errors.Join(err, needsPigsty(g), Crash(Voters).Probe(g))
}

func (r rewind) Plan(ctx context.Context, g *Ground) (Harm, error) {
	crash, err := Crash(Voters).Plan(ctx, g)
	if err != nil {
		return Harm{}, err
	}
	h := Harm{Hosts: crash.Hosts, Remedy: crash.Remedy, Returns: true, Effects: Effects{LosesVote: true, Verb: "was restored"}}
	h.Do = func(ctx context.Context) error {
		ctx, stop := context.WithTimeout(ctx, 2*time.Minute)
		defer stop()
		if err := os.MkdirAll(g.Images, 0o700); err != nil {
			return err
		}
		snapshot := filepath.Join(g.Images, "rewind.db")
		defer os.Remove(snapshot)
		var members []*pb.Member
		err := onMember(ctx, g, h.Hosts[0], func(c workload.Etcd) error {
			list, err := c.MemberList(ctx)
			if err != nil {
				return err
			}
			members = list.Members
			return errors.Join(saveSnapshot(ctx, c, snapshot), r.advance(ctx, g, c))
		})
		if err != nil {
			return err
		}
		if err := crash.Do(ctx); err != nil {
			return err
		}
		if err := parallel.Each(members, func(m *pb.Member) error { return restoreMember(g, snapshot, m, members) }); err != nil {
			return err
		}
		return crash.Remedy.Apply(ctx, g.Lab)
	}
	return h, nil
}

func saveSnapshot(ctx context.Context, c workload.Etcd, path string) error {
	stream, err := c.SnapshotWithVersion(ctx)
	if err != nil {
		return err
	}
	defer stream.Snapshot.Close()
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, stream.Snapshot)
	return errors.Join(err, file.Close())
}

// advance writes the revisions that the restore will lose, and lets the workload see the last of them.
func (r rewind) advance(ctx context.Context, g *Ground, c workload.Etcd) error {
	const writers = 32
	errs := parallel.Errors(writers, make([]string, r.revisions), func(value string) error {
		_, err := c.Put(ctx, "/etcdrill/rewind", value)
		return err
	})
	if err := cmp.Or(errs...); err != nil || g.Instances == nil {
		return err
	}
	return g.Instances.Notify(ctx)
}

var clusterToken = regexp.MustCompile(`(?m)^initial-cluster-token: *['"]?([^'"\s]+)`)

// restoreMember replaces the data of a stopped member. It keeps the token, as an administrator would.
func restoreMember(g *Ground, snapshot string, m *pb.Member, all []*pb.Member) error {
	name, found := g.hostOf(m.PeerURLs[0])
	if !found {
		return fmt.Errorf("the lab has no host for %s", m.PeerURLs[0])
	}
	root, paths := g.Lab.(Files).Root(name), g.paths(name)
	settings, err := os.ReadFile(filepath.Join(root, paths.Conf))
	if err != nil {
		return err
	}
	var peers []string
	for _, other := range all {
		peers = append(peers, other.Name+"="+other.PeerURLs[0])
	}
	data := filepath.Join(root, paths.DataDir)
	restored := filepath.Join(data, "restored")
	defer os.RemoveAll(restored)
	args := []string{"snapshot", "restore", snapshot, "--data-dir=" + restored, "--name=" + m.Name,
		"--initial-advertise-peer-urls=" + m.PeerURLs[0], "--initial-cluster=" + strings.Join(peers, ",")}
	if token := clusterToken.FindSubmatch(settings); token != nil {
		args = append(args, "--initial-cluster-token="+string(token[1]))
	}
	if err := etcdutl.Run(args); err != nil {
		return err
	}
	return replaceTree(filepath.Join(data, "member"), filepath.Join(restored, "member"))
}

// replaceTree moves a directory into the place of another, and gives it that one's owner.
func replaceTree(old, replacement string) error {
	info, err := os.Stat(old)
	if err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	err = filepath.WalkDir(replacement, func(path string, _ fs.DirEntry, err error) error {
		return errors.Join(err, os.Lchown(path, int(owner.Uid), int(owner.Gid)))
	})
	if err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(old), os.Rename(replacement, old))
}
