package result

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/result/report"
)

// TimedOutputSuffix follows Procedure.Output in the name of the file with a script's OutputLines.
const TimedOutputSuffix = ".lines.json"

// An OutputLine is a line that a script printed, with the time at which it was read.
type OutputLine struct {
	At   time.Time `json:"at"`
	Text string    `json:"text"`
}

// IsScript reports whether a command is a user's script. Its Steps are then the cluster's events.
func IsScript(p Procedure) bool {
	const verb = "script "
	return strings.HasPrefix(p.Command, verb) || strings.HasPrefix(p.Name, verb)
}

// scriptOutput reads the lines of all scripts, in order. The runs of earlier releases have none.
func (d Dir) scriptOutput(procedures []Procedure) (all []report.OutputLine, err error) {
	for _, p := range procedures {
		if !IsScript(p) || !filepath.IsLocal(p.Output) {
			continue
		}
		var lines []OutputLine
		if err := d.Read(p.Output+TimedOutputSuffix, &lines); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, line := range lines {
			all = append(all, report.OutputLine(line))
		}
	}
	return all, nil
}
