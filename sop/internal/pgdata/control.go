package pgdata

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"strconv"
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
}

// The values of DBState (src/include/catalog/pg_control.h) that only a standby has.
const (
	shutDownInRecovery = 2
	inArchiveRecovery  = 5
)

// A controlLayout has the offsets of the fields that have moved between versions, on 64-bit machines.
type controlLayout struct {
	timeline         int
	recoveryTimeline int // zero if it is not known
}

func layoutOf(version uint32) controlLayout {
	switch {
	case version < 1100:
		return controlLayout{timeline: 56, recoveryTimeline: 144}
	case version < 1200:
		return controlLayout{timeline: 48, recoveryTimeline: 136}
	case version <= 1800:
		return controlLayout{timeline: 48, recoveryTimeline: 144}
	}
	return controlLayout{timeline: 48}
}

// ParseControl parses the control file of a little-endian machine.
func ParseControl(file []byte) (Control, error) {
	if !hasValidChecksum(file) {
		return Control{}, errors.New("its checksum is wrong")
	}
	order := binary.LittleEndian
	layout := layoutOf(order.Uint32(file[8:]))
	state := order.Uint32(file[16:])
	timeline := order.Uint32(file[layout.timeline:])
	if layout.recoveryTimeline != 0 { // after a promotion, it has the new timeline until the next checkpoint
		timeline = max(timeline, order.Uint32(file[layout.recoveryTimeline:]))
	}
	return Control{
		SystemID:   strconv.FormatUint(order.Uint64(file), 10),
		InRecovery: state == shutDownInRecovery || state == inArchiveRecovery,
		Timeline:   int(timeline),
		Checkpoint: LSN(order.Uint64(file[32:])),
	}, nil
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
