package ssh

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"time"
)

// statSeparator ends each field that the function stats prints.
const statSeparator = "\x1f"

// ownerField returns what stats prints for a file that a user owns.
func ownerField(user string) string { return statSeparator + "u=" + user + statSeparator }

// A fileStat is what stats has printed for a file.
type fileStat struct {
	owner, group string
	mode         fs.FileMode
	size         int64
	kind         string // such as "directory" or "regular empty file"
	changed      time.Time
	fingerprint  string // all that was printed, which includes the path and the inode
}

func (a *reading) readStats(text []byte) error {
	const name, mode, owner, uid, group, gid, size, kind, ctime, fields = 0, 1, 2, 3, 4, 5, 6, 7, 8, 10
	return records(bytes.ReplaceAll(text, []byte(statSeparator), []byte{0}), fields, func(r []string) error {
		bits, badMode := strconv.ParseUint(r[mode], 8, 32)
		length, badSize := strconv.ParseUint(r[size], 10, 63)
		changed, badTime := UnixTime(r[ctime])
		if err := errors.Join(badMode, badSize, badTime); err != nil {
			return fmt.Errorf("stat of %s: %w", r[name], err)
		}
		a.stats[r[name]] = fileStat{
			owner: nameOrID(strings.TrimPrefix(r[owner], "u="), r[uid]), group: nameOrID(r[group], r[gid]),
			mode: fs.FileMode(bits).Perm(), size: int64(length), kind: r[kind], changed: changed,
			fingerprint: strings.Join(r, statSeparator) + statSeparator,
		}
		return nil
	})
}

func nameOrID(name, id string) string {
	if name == "UNKNOWN" {
		return id
	}
	return name
}
