package perform

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A member whose disk has changed a value serves a snapshot with a valid checksum. Only another voter can show that.

// A fingerprint is equal for the members that have the same keys at a revision.
type fingerprint string

// A comparer compares a new snapshot with the other voters.
type comparer struct {
	observer *observe.Observer
	view     view.View
	source   view.Look
	saved    view.Saved
	content  io.ReaderAt
}

// compare asks one more voter, and further ones until a majority agrees if they differ. It also asks each voter that
// was outvoted before, and records which ones are now. A large snapshot is compared only if mayDownload is set.
func (c comparer) compare(ctx context.Context, mayDownload bool) (result view.Comparison, isOutvoted bool, err error) {
	own, ofVoter := c.method(mayDownload)
	if own == "" {
		return result, false, nil
	}
	votes := map[fingerprint][]uint64{own: {c.source.MemberID}}
	for _, m := range c.others() {
		if _, isSuspect := c.view.WasOutvoted(m.ID); !isSuspect && c.winner(votes) != "" {
			continue
		}
		theirs, err := ofVoter(ctx, c.view.LookOf(m.ID))
		switch {
		case ctx.Err() != nil:
			return result, false, ctx.Err()
		case err != nil: // the result says that no voter has confirmed the snapshot
			continue
		case theirs == own:
			result.Agree = append(result.Agree, c.view.HostOf(m))
		default:
			result.Differ = append(result.Differ, c.view.HostOf(m))
		}
		votes[theirs] = append(votes[theirs], m.ID)
	}
	right := c.winner(votes)
	return result, right != "" && right != own, c.recordOutvoted(votes, right)
}

// method returns the source's fingerprint, and the function for those of the others. etcd's hash stalls a member with
// a large database, and releases differ in what it covers.
func (c comparer) method(mayDownload bool) (fingerprint, func(context.Context, view.Look) (fingerprint, error)) {
	isLarge := c.saved.Bytes > guard.MaxHashedSize
	switch {
	case c.saved.SourceHash != nil && len(c.view.Versions()) == 1:
		return hashFingerprint(*c.saved.SourceHash), c.askForHash
	case isLarge && !mayDownload:
		return "", nil
	}
	own, _ := c.digestOf(c.content, c.saved.Bytes) // the file has just been verified
	return own, c.downloadForDigest
}

// others returns the followers first, and the voters that were outvoted last.
func (c comparer) others() []view.Member {
	all := step.SnapshotSources(c.view)
	for _, m := range c.view.LivingVoters() {
		if !slices.ContainsFunc(all, func(listed view.Member) bool { return listed.ID == m.ID }) {
			all = append(all, m)
		}
	}
	return slices.DeleteFunc(all, func(m view.Member) bool { return m.ID == c.source.MemberID })
}

// winner returns the fingerprint of at least two voters that nobody contradicts, or that are a majority. It is empty
// if there is none.
func (c comparer) winner(votes map[fingerprint][]uint64) fingerprint {
	for f, voters := range votes {
		isMajority := len(voters) >= view.Quorum(len(c.view.Voters()))
		if len(voters) > 1 && (len(votes) == 1 || isMajority) {
			return f
		}
	}
	return ""
}

// recordOutvoted keeps the records of the members that were not compared, or not decided on.
func (c comparer) recordOutvoted(votes map[fingerprint][]uint64, right fingerprint) error {
	if right == "" {
		return nil
	}
	state := c.observer.StateDir()
	before := state.ReadOutvoted()
	all := slices.Clone(before)
	for f, voters := range votes {
		all = slices.DeleteFunc(all, func(m view.OutvotedMember) bool { return slices.Contains(voters, m.ID) })
		if f == right {
			continue
		}
		for _, id := range voters {
			all = append(all, view.OutvotedMember{ID: id, Cluster: c.saved.ClusterID, Revision: c.saved.StoreRevision(), Time: c.saved.Taken})
		}
	}
	if slices.Equal(all, before) {
		return nil
	}
	return state.RecordOutvoted(all)
}

func hashFingerprint(hash uint32) fingerprint { return fingerprint(fmt.Sprint(hash)) }

// upToDate connects to a voter, and returns once it has applied all that was committed.
func (c comparer) upToDate(ctx context.Context, voter view.Look) (observe.Etcd, error) {
	ctx, stop := context.WithTimeout(ctx, c.observer.Deadlines[plan.Looking])
	defer stop()
	conn, err := c.observer.MemberConn(ctx, voter.Endpoint)
	if err == nil {
		_, err = conn.Members(ctx, true)
	}
	return conn, err
}

func (c comparer) askForHash(ctx context.Context, voter view.Look) (fingerprint, error) {
	if _, err := c.upToDate(ctx, voter); err != nil {
		return "", err
	}
	hash := hashAtRevision(ctx, c.observer, voter, c.saved)
	if hash == nil {
		return "", errors.New("it has no hash for that revision")
	}
	return hashFingerprint(*hash), nil
}

func (c comparer) downloadForDigest(ctx context.Context, voter view.Look) (fingerprint, error) {
	conn, err := c.upToDate(ctx, voter)
	if err != nil {
		return "", err
	}
	file, err := os.CreateTemp("", "etcdrill-compare-")
	if err != nil {
		return "", err
	}
	defer file.Close()
	if err := os.Remove(file.Name()); err != nil { // so that a killed run leaves no keys behind
		return "", err
	}
	stream, err := conn.Snapshot(ctx)
	if err != nil {
		return "", err
	}
	defer stream.Close()
	check := datadir.NewTrailerCheck()
	if _, err := io.Copy(io.MultiWriter(file, check), stream); err != nil {
		return "", err
	}
	sums, err := check.Result()
	if err != nil {
		return "", err
	}
	return c.digestOf(file, sums.Bytes)
}

func (c comparer) digestOf(snapshot io.ReaderAt, size int64) (fingerprint, error) {
	digest, err := datadir.KeysDigest(snapshot, size, c.saved.StoreRevision())
	if err != nil {
		return "", err
	}
	return fingerprint(digest[:]), nil
}
