// Package boltfile checks the page structure of a bbolt file that may be damaged.
//
// bbolt maps a file into memory and trusts its offsets. On a truncated or damaged file
// even Tx.Check ends the process, with a bus error or with a panic in a goroutine of its
// own. A file that passes Check is safe to open.
package boltfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
)

const (
	magic       = 0xED0CDAED
	headerSize  = 16 // of a page, of an element and of a bucket
	metaSize    = 64
	noFreelist  = ^uint64(0)
	deepest     = 128 // levels of pages and buckets; real files have a handful
	branchPage  = 0x01
	leafPage    = 0x02
	freePage    = 0x10
	bucketEntry = 0x01
)

func u16(b []byte) uint16 { return binary.NativeEndian.Uint16(b) }
func u32(b []byte) uint32 { return binary.NativeEndian.Uint32(b) }
func u64(b []byte) uint64 { return binary.NativeEndian.Uint64(b) }

// HasMagic reports whether head is the beginning of a bbolt file.
func HasMagic(head []byte) bool {
	return len(head) >= headerSize+4 && u32(head[headerSize:]) == magic
}

type meta struct{ pageSize, root, freelist, pages, txid uint64 }

type file struct {
	io.ReaderAt
	meta
	seen []bool
}

// Check verifies that every page that can be reached lies within the first size bytes of
// r, is reached once, and has its keys in order.
func Check(r io.ReaderAt, size int64) error {
	m, err := readMeta(r, 0)
	if err != nil {
		return err
	}
	if uint64(size) < 2*m.pageSize {
		return fmt.Errorf("it is truncated after %d bytes", size)
	}
	// bbolt would fall back to the other meta page, and so to an older state.
	second, err := readMeta(r, int64(m.pageSize))
	if err != nil {
		return err
	}
	if second.txid > m.txid {
		m = second
	}
	if m.pages > uint64(size)/m.pageSize {
		return fmt.Errorf("it is truncated: it has %d of %d pages", uint64(size)/m.pageSize, m.pages)
	}
	f := file{r, m, make([]bool, m.pages)}
	if m.freelist != noFreelist {
		if err := f.checkFreelist(); err != nil {
			return err
		}
	}
	return f.checkTree(m.root, nil, nil, 0)
}

func readMeta(r io.ReaderAt, at int64) (meta, error) {
	page := make([]byte, headerSize+metaSize)
	if _, err := r.ReadAt(page, at); err != nil {
		return meta{}, fmt.Errorf("read a meta page: %w", err)
	}
	b, sum := page[headerSize:], fnv.New64a()
	sum.Write(b[:56])
	m := meta{pageSize: uint64(u32(b[8:])), root: u64(b[16:]), freelist: u64(b[32:]), pages: u64(b[40:]), txid: u64(b[48:])}
	if !HasMagic(page) || sum.Sum64() != u64(b[56:]) || m.pageSize < 512 {
		return meta{}, errors.New("a meta page is damaged")
	}
	return m, nil
}

func damaged(id uint64, what string) error { return fmt.Errorf("page %d is damaged: %s", id, what) }

// read returns a page with its overflow pages.
func (f file) read(id uint64) ([]byte, error) {
	if id < 2 || id >= f.pages {
		return nil, fmt.Errorf("a damaged page refers to page %d of %d", id, f.pages)
	}
	page := make([]byte, f.pageSize)
	if _, err := f.ReadAt(page, int64(id*f.pageSize)); err != nil {
		return nil, err
	}
	overflow := uint64(u32(page[12:]))
	if u64(page) != id || id+overflow >= f.pages {
		return nil, damaged(id, "its header is invalid")
	}
	for i := id; i <= id+overflow; i++ {
		if f.seen[i] {
			return nil, damaged(i, "it is used twice")
		}
		f.seen[i] = true
	}
	if overflow == 0 {
		return page, nil
	}
	page = make([]byte, (1+overflow)*f.pageSize)
	_, err := f.ReadAt(page, int64(id*f.pageSize))
	return page, err
}

func (f file) checkFreelist() error {
	page, err := f.read(f.freelist)
	if err != nil {
		return err
	}
	count, room := uint64(u16(page[10:])), uint64(len(page)-headerSize)/8
	if count == 0xFFFF { // the first element holds the count
		count, room = u64(page[headerSize:]), room-1
	}
	if u16(page[8:]) != freePage || count > room {
		return damaged(f.freelist, "it is not a list of free pages")
	}
	return nil
}

// checkTree checks a page and all below it. Its keys are at least low and, unless high is
// nil, less than high.
func (f file) checkTree(id uint64, low, high []byte, depth int) error {
	page, err := f.read(id)
	if err != nil {
		return err
	}
	return f.checkPage(id, page, low, high, depth)
}

type element struct {
	key    []byte
	child  uint64 // of a branch page
	bucket []byte // the value, if it is a bucket
}

func (f file) checkPage(id uint64, page, low, high []byte, depth int) error {
	all, ok := elements(page)
	if !ok || depth > deepest {
		return damaged(id, "its elements are invalid")
	}
	for i, e := range all {
		next := high
		if i+1 < len(all) {
			next = all[i+1].key
		}
		if bytes.Compare(e.key, low) < 0 || next != nil && bytes.Compare(e.key, next) >= 0 {
			return damaged(id, "its keys are out of order")
		}
		var err error
		switch {
		case u16(page[8:]) == branchPage:
			err = f.checkTree(e.child, e.key, next, depth+1)
		case e.bucket == nil:
		case u64(e.bucket) != 0:
			err = f.checkTree(u64(e.bucket), nil, nil, depth+1)
		case len(e.bucket) < 2*headerSize || u16(e.bucket[headerSize+8:]) != leafPage:
			err = damaged(id, "a bucket in it is invalid")
		default: // a small bucket has its only page inline
			err = f.checkPage(id, e.bucket[headerSize:], nil, nil, depth+1)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// elements parses a branch or leaf page, and reports whether all of it lies within page.
func elements(page []byte) ([]element, bool) {
	kind, count := u16(page[8:]), int(u16(page[10:]))
	if kind != leafPage && (kind != branchPage || count == 0) || headerSize*(1+count) > len(page) {
		return nil, false
	}
	all := make([]element, count)
	for i := range all {
		b := page[headerSize*(1+i):] // offsets count from the element
		field := func(n int) uint64 { return uint64(u32(b[4*n:])) }
		at, keySize, valueSize, isBucket := field(1), field(2), field(3), field(0)&bucketEntry != 0
		if kind == branchPage {
			at, keySize, valueSize, isBucket = field(0), field(1), 0, false
			all[i].child = u64(b[8:])
		}
		if keySize == 0 || at+keySize+valueSize > uint64(len(b)) || isBucket && valueSize < headerSize {
			return nil, false
		}
		all[i].key = b[at : at+keySize]
		if isBucket {
			all[i].bucket = b[at+keySize:][:valueSize]
		}
	}
	return all, true
}
