package execute

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// An outputReader reads the output files of a running command.
type outputReader struct {
	out  string           // their path, without .out and .err
	read map[string]int64 // bytes, by suffix
}

func newOutputReader(out string) *outputReader {
	return &outputReader{out: out, read: map[string]int64{}}
}

// next returns the whole lines that were written since the last call. Once the command has
// ended, a last line without a line break counts too.
func (r *outputReader) next(ended bool) (string, error) {
	var lines strings.Builder
	for _, suffix := range []string{".out", ".err"} {
		text, err := readFrom(r.out+suffix, r.read[suffix])
		if err != nil {
			return "", err
		}
		if ended {
			text = append(text, '\n')
		}
		text = text[:bytes.LastIndexByte(text, '\n')+1]
		r.read[suffix] += int64(len(text))
		lines.Write(text)
	}
	return lines.String(), nil
}

func readFrom(path string, offset int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if _, err := f.Seek(offset, io.SeekStart); err != nil {
		return nil, err
	}
	return io.ReadAll(f)
}

// timeOutput returns the lines of a command with their times, once it has ended.
func timeOutput(out string, done <-chan struct{}) []result.OutputLine {
	reader := newOutputReader(out)
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	var kept keptLines
	for ended := false; !ended; {
		select {
		case <-done:
			ended = true
		case <-tick.C:
		}
		text, _ := reader.next(ended) // the caller reads the files again, and reports an error
		now := time.Now().UTC()
		for _, line := range rig.OutputLines(text) {
			kept.add(result.OutputLine{At: now, Text: clipLine(line)})
		}
	}
	return kept.all()
}

// clipLine makes a line fit for a report.
func clipLine(line string) string {
	const longestLine = 400
	if len(line) > longestLine {
		line = wording.WholeWords(line, longestLine) + " ..."
	}
	return strings.ToValidUTF8(line, "")
}

// keptLines holds the start and the end of an output.
type keptLines struct {
	first, last []result.OutputLine
	dropped     int
}

func (k *keptLines) add(line result.OutputLine) {
	const atEachEnd = 500
	if len(k.first) < atEachEnd {
		k.first = append(k.first, line)
		return
	}
	k.last = append(k.last, line)
	if len(k.last) > atEachEnd {
		k.last = k.last[1:]
		k.dropped++
	}
}

func (k *keptLines) all() []result.OutputLine {
	var gap []result.OutputLine
	if k.dropped > 0 {
		text := fmt.Sprintf("(%s left out)", textfmt.Pluralize(k.dropped, "line"))
		gap = append(gap, result.OutputLine{At: k.last[0].At, Text: text})
	}
	return slices.Concat(k.first, gap, k.last)
}
