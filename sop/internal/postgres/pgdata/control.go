package pgdata

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"strconv"
	"time"
)

// An LSN is a position in PostgreSQL's WAL.
type LSN uint64

// String formats a position as PostgreSQL does.
func (l LSN) String() string { return fmt.Sprintf("%X/%X", uint64(l)>>32, uint32(l)) }

// A Control is what global/pg_control says about an instance.
type Control struct {
	SystemID string
	// InRecovery is set if the instance last ran as a standby.
	InRecovery bool
	// Timeline and Checkpoint are lower bounds: the WAL may continue after them.
	Timeline   int
	Checkpoint LSN
	// Replayed is how far a standby has replayed the WAL at least.
	Replayed LSN
	// Updated is when PostgreSQL last wrote the file: at a start, a checkpoint or a shutdown.
	Updated time.Time
	// Redo is where the WAL ended when a primary began the last checkpoint. RedoTime is when that was,
	// by the primary's clock; zero if it is not known.
	Redo     LSN
	RedoTime time.Time
}

// The values of DBState (src/include/catalog/pg_control.h) that only a standby has.
const (
	shutDownInRecovery = 2
	inArchiveRecovery  = 5
)

// A controlLayout has the offsets of the fields that have moved between versions, on 64-bit machines.
type controlLayout struct {
	redo             int // the timeline of the checkpoint follows it
	redoTime         int // zero if it is not known
	recoveryTimeline int // the replayed position precedes it
}

// controlLayouts are keyed by PG_CONTROL_VERSION. Any other version may have moved any field.
var controlLayouts = map[uint32]controlLayout{
	960:  {redo: 48, recoveryTimeline: 144},
	1002: {redo: 48, recoveryTimeline: 144},
	1100: {redo: 40, recoveryTimeline: 136},
	1201: {redo: 40, redoTime: 104, recoveryTimeline: 144},
	1300: {redo: 40, redoTime: 104, recoveryTimeline: 144}, // PostgreSQL 13 to 16
	1700: {redo: 40, redoTime: 104, recoveryTimeline: 144},
	1800: {redo: 40, redoTime: 104, recoveryTimeline: 144},
	1905: {redo: 40, redoTime: 112, recoveryTimeline: 152},
}

// ParseControl parses the control file of a little-endian machine.
func ParseControl(file []byte) (Control, error) {
	if !hasValidChecksum(file) {
		return Control{}, errors.New("its checksum is wrong")
	}
	order := binary.LittleEndian
	version := order.Uint32(file[8:])
	layout, isKnown := controlLayouts[version]
	if !isKnown {
		return Control{}, fmt.Errorf("etcdrill does not know the layout of its version, %d", version)
	}
	state := order.Uint32(file[16:])
	timeAt := func(offset int) time.Time { return time.Unix(int64(order.Uint64(file[offset:])), 0) }
	c := Control{
		SystemID:   strconv.FormatUint(order.Uint64(file), 10),
		InRecovery: state == shutDownInRecovery || state == inArchiveRecovery,
		Timeline:   int(order.Uint32(file[layout.redo+8:])),
		Checkpoint: LSN(order.Uint64(file[32:])),
		Updated:    timeAt(24),
		Redo:       LSN(order.Uint64(file[layout.redo:])),
	}
	if layout.redoTime != 0 {
		c.RedoTime = timeAt(layout.redoTime)
	}
	// After a promotion, only this field has the new timeline until the next checkpoint.
	c.Timeline = max(c.Timeline, int(order.Uint32(file[layout.recoveryTimeline:])))
	c.Replayed = LSN(order.Uint64(file[layout.recoveryTimeline-8:]))
	return c, nil
}

// hasValidChecksum looks for the checksum, which follows the last field in every version.
func hasValidChecksum(file []byte) bool {
	const shortest, longest = 200, 508
	table := crc32.MakeTable(crc32.Castagnoli)
	for end := shortest; end <= longest && end+4 <= len(file); end += 4 {
		if crc32.Checksum(file[:end], table) == binary.LittleEndian.Uint32(file[end:]) {
			return true
		}
	}
	return false
}
