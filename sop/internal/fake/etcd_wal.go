package fake

import (
	"hash/crc32"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// This file encodes the WAL of a member.

// WALHead returns the start of a WAL segment: a CRC record and a metadata record, each in its
// own frame.
func WALHead(member, cluster uint64) []byte {
	var meta []byte
	meta = protowire.AppendVarint(protowire.AppendTag(meta, 1, protowire.VarintType), member)
	meta = protowire.AppendVarint(protowire.AppendTag(meta, 2, protowire.VarintType), cluster)
	return slices.Concat(WALFrame(4, nil), WALFrame(1, meta), make([]byte, 512))
}

// WALFrame frames a walpb.Record. Its CRC is only correct up to the first record of a WAL that
// has data.
func WALFrame(kind uint64, data []byte) []byte {
	return datadir.Frame(kind, data, crc32.Update(0, castagnoli(), data))
}

// LogOf returns the whole WAL of a member, as it is on disk.
func (c *Cluster) LogOf(id, commit uint64) []byte {
	var crc uint32
	var b []byte
	removed := map[uint64]uint64{}
	for _, r := range c.removals {
		removed[r.index] = r.member
	}
	add := func(kind uint64, fields ...uint64) {
		var data []byte
		for i, n := range fields {
			data = protowire.AppendVarint(protowire.AppendTag(data, protowire.Number(i+1), protowire.VarintType), n)
		}
		if kind == entryRecord && fields[0] == 1 { // a raftpb.ConfChange
			data = protowire.AppendBytes(protowire.AppendTag(data, 4, protowire.BytesType), protowire.AppendVarint([]byte{2 << 3, 1, 3 << 3}, removed[fields[2]]))
		} else if kind == entryRecord && c.w.TracksData {
			data = protowire.AppendString(protowire.AppendTag(data, 4, protowire.BytesType), view.ID(c.runAt(fields[2]).history))
		} else if kind == entryRecord {
			data = protowire.AppendString(protowire.AppendTag(data, 4, protowire.BytesType), "a request")
		}
		crc = crc32.Update(crc, castagnoli(), data)
		b = append(b, datadir.Frame(kind, data, crc)...)
	}
	add(crcRecord)
	add(metadataRecord, id, c.ID)
	add(snapshotRecord, 0, 0)
	for i := uint64(1); i <= commit+c.beyond[id]; i++ {
		var entryType uint64
		if removed[i] != 0 && c.w.TracksData {
			entryType = 1
		}
		add(entryRecord, entryType, c.runAt(i).term, i)
		if c.restored && i == foundingIndex {
			add(snapshotRecord, i, 1)
		}
	}
	if commit > 0 {
		add(stateRecord, c.runAt(commit).term, 0, commit)
	}
	return append(b, make([]byte, 4096)...)
}

func (c *Cluster) runAt(index uint64) (found walRun) {
	for _, r := range c.runs {
		if r.from <= index {
			found = r
		}
	}
	return found
}
