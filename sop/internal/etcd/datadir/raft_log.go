package datadir

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// Only the write-ahead log (WAL) shows how far a member got: an entry is synced to the WAL
// before it is acknowledged. The backend lags behind by whatever has not been flushed yet, a
// tenth of a second by default. File times show when something was written, but not what.
//
// So the code below reads the WAL of a stopped member, on the admin host. It needs only the
// content of files, which every host can provide. It reads no more than it needs: the last
// segments, back to the member's own commit index.
//
// The alternatives are worse. etcdutl has no command for this. Starting the member, even alone
// on a copy, shows its applied index but not the end of its log. etcd's own reader is in the
// server module, which procedures must not import; a test compares the two readers.

// A Position is a position in a raft log. Of two logs, the one that ends at the higher
// position is more up to date: it has the later term, or the same term and the higher index.
// Raft uses the same rule in leader elections.
type Position struct{ Term, Index uint64 }

// Compare orders positions as raft does.
func (p Position) Compare(o Position) int {
	return cmp.Or(cmp.Compare(p.Term, o.Term), cmp.Compare(p.Index, o.Index))
}

// String returns the term and the index.
func (p Position) String() string { return fmt.Sprintf("term %d, index %d", p.Term, p.Index) }

// A RaftLog describes how far a member's write-ahead log goes.
type RaftLog struct {
	Identity
	Last   Position // position of the last entry
	Term   uint64   // highest term that the member has seen, possibly of a failed election
	Vote   uint64
	Commit uint64 // commit index as the member knew it; later entries may be committed too
	Torn   bool   // the last record is incomplete, as after a crash
	// OwnRemoval is the index of the entry that removes the log's member from its cluster, or
	// zero. etcd cannot force a member to form a cluster once it has applied that entry.
	OwnRemoval uint64

	runs     []run          // terms of the entries that were read, in order
	entries  Entries        // those that were read
	snapshot uint64         // index of the last raft snapshot that was read
	restored bool           // it begins at a snapshot
	written  bool           // an entry that was read may be a change by a client
	changes  []memberChange // among the entries that were read
	dir      string         // directory of the segments
	segment  string         // name of the last segment
	offset   int64          // end of the last complete record in that segment
	crc      uint32         // checksum of the records up to offset
}

// A run is a sequence of entries with the same term.
type run struct{ from, term uint64 }

// ErrLog means that a write-ahead log cannot be read.
var ErrLog = errors.New("write-ahead log")

// ErrChecksum means that a WAL is damaged in a way that etcd does not repair.
var ErrChecksum = errors.New("a record's checksum is wrong")

// termAt returns the term of the entry at an index. The term is unknown for entries that were
// not read, and for indexes beyond the end of the log.
func (l RaftLog) termAt(index uint64) (term uint64, known bool) {
	if index > l.Last.Index {
		return 0, false
	}
	for _, r := range l.runs {
		if r.from <= index {
			term, known = r.term, true
		}
	}
	return term, known
}

// LastSnapshot returns the index of the raft snapshot from which etcd would start, or zero if it is
// not among the records that were read.
func LastSnapshot(l RaftLog) uint64 {
	if l.snapshot > l.Commit { // etcd ignores it
		return 0
	}
	return l.snapshot
}

// reaches reports whether the entries were read back to the commit index.
func (l RaftLog) reaches() bool { return len(l.runs) > 0 && l.runs[0].from <= max(l.Commit, 1) }

// holds reports whether the log contains the committed entry at position p.
func (l RaftLog) holds(p Position) bool {
	if l.Commit >= p.Index {
		return true // committed entries are the same on all members
	}
	term, known := l.termAt(p.Index)
	return known && term == p.Term
}

// Furthest returns the index of the log that loses no entry known to be committed in any of
// the logs, or -1 if there is none. It considers only the logs that contain the latest entry
// that any member knew to be committed, and picks the one that ends at the highest position.
// That restriction rarely matters (figure 8 of the raft paper): the end of a log may have a
// later term although it was never committed.
func Furthest(logs []RaftLog) int {
	var sure Position
	for _, l := range logs {
		if term, ok := l.termAt(l.Commit); ok && l.Commit > sure.Index {
			sure = Position{Term: term, Index: l.Commit}
		}
	}
	best := -1
	for i, l := range logs {
		switch {
		case !l.holds(sure):
		case best < 0, cmp.Or(l.Last.Compare(logs[best].Last), cmp.Compare(l.Commit, logs[best].Commit)) > 0:
			best = i
		}
	}
	return best
}

// alone returns the records to append to a copy of the log, before its member is forced to
// form a single-member cluster. They make the member a voter, and mark the whole log as
// committed.
//
// etcd drops the entries that the member does not know to be committed. A leader that is now
// lost may have acknowledged them. If it did not, no client got a response, so keeping them is
// safe too.
//
// etcd cannot force a learner, and panics with "removed all voters". For a member that already
// is a voter, the promotion has no effect.
func (l RaftLog) alone() []byte {
	term, vote, index := max(l.Term, l.Last.Term), l.Vote, l.Last.Index+1
	if term != l.Term {
		vote = 0
	}
	promotion := fmt.Appendf(nil, `{"id":%d,"peerURLs":null,"isPromote":true}`, l.Member)
	change := protowire.AppendBytes(protowire.AppendTag(fields(0, addsNode, l.Member), 4, protowire.BytesType), promotion)
	entry := protowire.AppendBytes(protowire.AppendTag(fields(changesMembers, term, index), 4, protowire.BytesType), change)
	state := fields(term, vote, index)
	crc := crc32.Update(l.crc, castagnoli(), entry)
	return append(Frame(entryRecord, entry, crc), Frame(stateRecord, state, crc32.Update(crc, castagnoli(), state))...)
}

// castagnoli returns the CRC table for the checksums in a WAL.
func castagnoli() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) }

// The types of a walpb.Record.
const (
	metadataRecord = 1
	entryRecord    = 2
	stateRecord    = 3
	crcRecord      = 4
	snapshotRecord = 5
)

// The type of a raftpb.Entry that has a ConfChange, and two types of those.
const (
	changesMembers        = 1
	addsNode, removesNode = 0, 1
)

// Frame encodes a walpb.Record as it is stored in a WAL: prefixed with its length, and padded
// with zeros to a multiple of 8 bytes.
func Frame(kind uint64, data []byte, crc uint32) []byte {
	var rec []byte
	rec = protowire.AppendVarint(protowire.AppendTag(rec, 1, protowire.VarintType), kind)
	rec = protowire.AppendVarint(protowire.AppendTag(rec, 2, protowire.VarintType), uint64(crc))
	if data != nil {
		rec = protowire.AppendBytes(protowire.AppendTag(rec, 3, protowire.BytesType), data)
	}
	field := uint64(len(rec))
	pad := (8 - len(rec)%8) % 8
	if pad > 0 {
		field |= uint64(0x80|pad) << 56
	}
	return slices.Concat(binary.LittleEndian.AppendUint64(nil, field), rec, make([]byte, pad))
}

// A logReader reads the segments of a WAL in order.
type logReader struct {
	log   RaftLog
	begun bool   // a checksum record has been read
	floor uint64 // index of the last entry before the first segment
	// before is the state before the last snapshot that was received from a leader. A crash
	// may leave the snapshot record without its hard state. The snapshot then counts as never
	// received.
	before *RaftLog
	// verifying is set to check only the framing and the checksums.
	verifying bool
}

// maxRecord is the largest record length that is accepted as valid.
const maxRecord = 1 << 30

// segment reads one segment file. Only the last segment may end in an incomplete record.
func (r *logReader) segment(name string, in io.Reader, last bool) error {
	first, err := firstIndex(name)
	if err != nil {
		return err
	}
	if !r.begun {
		r.floor = max(first, 1) - 1
	}
	r.log.segment, r.log.offset = name, 0
	b := bufio.NewReaderSize(in, 64<<10)
	for {
		whole, err := r.next(b, last)
		if err != nil {
			return fmt.Errorf("%w: %s at %d: %w", ErrLog, name, r.log.offset, err)
		}
		if !whole {
			break
		}
	}
	rest := io.Discard
	if r.verifying {
		rest = unusedSpace{}
	}
	if _, err := io.Copy(rest, b); err != nil { // the preallocated space
		return fmt.Errorf("%w: %s at %d: %w", ErrLog, name, r.log.offset, err)
	}
	if !r.begun {
		return fmt.Errorf("%w: %s: the file is empty", ErrLog, name)
	}
	return nil
}

// next reads one record. It returns false at the end of the segment.
func (r *logReader) next(b *bufio.Reader, last bool) (bool, error) {
	torn := func(err error) (bool, error) {
		if !last {
			return false, err
		}
		r.log.Torn = true
		return false, nil
	}
	var head [8]byte
	switch _, err := io.ReadFull(b, head[:]); {
	case errors.Is(err, io.EOF):
		return false, nil
	case errors.Is(err, io.ErrUnexpectedEOF):
		return torn(errors.New("the file is truncated"))
	case err != nil:
		return false, err
	}
	field := binary.LittleEndian.Uint64(head[:])
	if field == 0 {
		return false, nil // the rest is preallocated space
	}
	size, pad := int64(field&(1<<56-1)), int64(0)
	if int64(field) < 0 {
		pad = int64(field>>56) & 7
	}
	if size > maxRecord {
		return torn(fmt.Errorf("a record has the invalid size of %d bytes", size))
	}
	var body bytes.Buffer
	switch n, err := io.CopyN(&body, b, size+pad); {
	case errors.Is(err, io.EOF):
		return torn(fmt.Errorf("a record of %d bytes is truncated after %d", size, n))
	case err != nil:
		return false, err
	}
	rec, ok := recordOf(body.Bytes()[:size])
	crc := crc32.Update(r.log.crc, castagnoli(), rec.data)
	switch {
	case !ok || rec.kind != crcRecord && rec.crc != crc:
		if halfWritten(body.Bytes(), r.log.offset+8) {
			return torn(errors.New("a record is incomplete"))
		}
		return false, ErrChecksum
	case rec.kind == crcRecord && r.begun && rec.crc != r.log.crc:
		return false, errors.New("the checksum does not match the previous segment")
	case rec.kind != crcRecord && !r.begun:
		return false, errors.New("the file does not begin with a checksum")
	case rec.kind == crcRecord:
		r.log.crc, r.begun = rec.crc, true
	default:
		r.log.crc = crc
	}
	r.log.offset += 8 + size + pad
	if r.verifying && rec.kind >= metadataRecord && rec.kind <= snapshotRecord {
		return true, nil
	}
	return true, r.take(rec)
}

// halfWritten reports whether b, which starts at offset in a file, contains a sector that is
// all zeros. Such a sector never reached the disk.
func halfWritten(b []byte, offset int64) bool {
	const sector = 512
	for len(b) > 0 {
		n := min(int64(len(b)), sector-offset%sector)
		if !slices.ContainsFunc(b[:n], func(c byte) bool { return c != 0 }) {
			return true
		}
		b, offset = b[n:], offset+n
	}
	return false
}

// take applies a record to r.log.
func (r *logReader) take(rec record) error {
	l := &r.log
	switch rec.kind {
	case metadataRecord:
		who, err := identity(rec.data)
		if err == nil && l.Identity != (Identity{}) && l.Identity != who {
			err = errors.New("the files belong to two different members")
		}
		l.Identity = who
		return err
	case stateRecord: // a raftpb.HardState
		n, err := numbers(rec.data)
		if err == nil && (n[1] == 0 || n[1] < l.Term || n[3] < l.Commit) { // the checksum does not cover the record type
			err = fmt.Errorf("a hard state with term %d and commit index %d follows one with term %d and commit index %d", n[1], n[3], l.Term, l.Commit)
		}
		l.Term, l.Vote, l.Commit = n[1], n[2], n[3]
		return err
	case entryRecord: // a raftpb.Entry
		n, err := numbers(rec.data)
		if err != nil {
			return err
		}
		l.entries.put(n[3], n[2], rec.data)
		l.written = l.written || isClientChange(n[1], n[3], rec.data)
		if n[3] <= l.OwnRemoval { // a new leader has replaced it
			l.OwnRemoval = 0
		}
		l.changes = slices.DeleteFunc(l.changes, func(replaced memberChange) bool { return replaced.index >= n[3] })
		if n[1] == changesMembers {
			change := parseMemberChange(n[3], payload(rec.data))
			l.changes = append(l.changes, change)
			if change.kind == removesNode && change.member == l.Member {
				l.OwnRemoval = n[3]
			}
		}
		return r.entry(Position{Term: n[2], Index: n[3]})
	case snapshotRecord: // a walpb.Snapshot
		n, err := numbers(rec.data)
		l.snapshot = n[1]
		if err == nil && n[1] > max(l.Last.Index, r.floor) { // received from a leader; a local snapshot covers only existing entries
			l.restored = true
			before := *l
			r.before = &before
			l.Last, l.runs = Position{Term: n[2], Index: n[1]}, []run{{n[1], n[2]}}
		}
		return err
	case crcRecord:
		return nil
	}
	return fmt.Errorf("unknown record type %d", rec.kind)
}

// entry adds an entry. It replaces the entry at the same index, and all later entries.
func (r *logReader) entry(p Position) error {
	l := &r.log
	if p.Term == 0 || p.Index == 0 {
		return fmt.Errorf("invalid entry at %s", p)
	}
	if s := r.before; s != nil && p.Index <= l.runs[0].from {
		l.Last, l.runs = s.Last, s.runs // the snapshot was never applied
	}
	r.before = nil
	if before := max(l.Last.Index, r.floor); p.Index > before+1 {
		return fmt.Errorf("entry %d follows entry %d", p.Index, before)
	}
	l.runs = slices.DeleteFunc(slices.Clone(l.runs), func(o run) bool { return o.from >= p.Index })
	if n := len(l.runs); n == 0 || l.runs[n-1].term != p.Term {
		l.runs = append(l.runs, run{from: p.Index, term: p.Term})
	}
	l.Last = p
	return nil
}

// end validates and returns the log that was read.
func (r *logReader) end() (RaftLog, error) {
	l := r.log
	if s := r.before; s != nil && l.Commit < l.runs[0].from {
		l.Last, l.runs = s.Last, s.runs
	}
	switch {
	case l.Identity == (Identity{}):
		return RaftLog{}, fmt.Errorf("%w: %w", ErrLog, ErrNoIdentity)
	case len(l.runs) > 0 && l.Commit > l.Last.Index:
		return RaftLog{}, fmt.Errorf("%w: the last entry has index %d, but the commit index is %d", ErrLog, l.Last.Index, l.Commit)
	}
	return l, nil
}

// numbers decodes the varint fields 1 to 3 of a protobuf message.
func numbers(b []byte) (n [4]uint64, err error) {
	for len(b) > 0 {
		num, typ, size := protowire.ConsumeTag(b)
		if size < 0 {
			return n, protowire.ParseError(size)
		}
		b = b[size:]
		var v uint64
		if typ == protowire.VarintType {
			if v, size = protowire.ConsumeVarint(b); num < protowire.Number(len(n)) {
				n[num] = v
			}
		} else {
			size = protowire.ConsumeFieldValue(num, typ, b)
		}
		if size < 0 {
			return n, protowire.ParseError(size)
		}
		b = b[size:]
	}
	return n, nil
}
