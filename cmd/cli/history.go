package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/state/backupdir"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// history prints the records of the admin host. It contacts no host.
func (p Program) history(ctx context.Context, c command.Call) error {
	s := &session{Program: p, call: c}
	if err := s.readInventory(ctx); err != nil {
		return failed(err)
	}
	state := s.site.Observer().StateDir()
	if c.Bool("backups") {
		return failed(p.listBackups(state, c.Bool("json")))
	}
	runs, damage := state.Summaries()
	for _, problem := range damage {
		fmt.Fprintln(p.Stderr, "warning:", problem)
	}
	runs = slices.DeleteFunc(runs, func(r journal.Summary) bool { return !r.Changed && r.Result == journal.ResultDone })
	if len(runs) == 0 {
		fmt.Fprintf(p.Stderr, "%s has no record of a change of the group %s\n", state.RunsDir(), state.Group)
	}
	for _, run := range runs {
		if !c.Bool("json") {
			printRun(p.Stdout, run)
		} else if err := p.printJSON(run); err != nil {
			return failed(err)
		}
	}
	return nil
}

const historyTime = "2006-01-02 15:04:05 MST"

func printRun(w io.Writer, r journal.Summary) {
	user := cmp.Or(r.User, "unknown user")
	if r.AdminHost != "" {
		user += "@" + r.AdminHost
	}
	result := string(r.Result)
	if !r.Changed {
		result += ", nothing changed"
	}
	fmt.Fprintf(w, "%s  %s  %s\n", r.Time.UTC().Format(historyTime), oneLine(user), oneLine(r.Command))
	for _, line := range [][2]string{
		{"reason", r.Reason},
		{"waivers", strings.Join(r.Waivers, ", ")},
		{"reviewed", r.Reviewed},
		{"hosts", strings.Join(r.Hosts, ", ")},
		{"result", result},
		{"error", textfmt.FirstLine(r.Error)},
	} {
		if name, value := line[0], line[1]; value != "" {
			fmt.Fprintf(w, "  %-9s %s\n", name+":", oneLine(value))
		}
	}
}

// oneLine keeps a user's text from passing for further entries.
func oneLine(text string) string {
	if strings.ContainsFunc(text, unicode.IsControl) {
		return strconv.Quote(text)
	}
	return text
}

// largestVerifiedBackup keeps the list of a week's backups within seconds.
const largestVerifiedBackup = 16 << 20

// A listedBackup is a line of history -backups -json.
type listedBackup struct {
	Path         string    `json:"path"`
	Taken        time.Time `json:"taken"`
	ClusterID    string    `json:"cluster_id"`
	Revision     int64     `json:"revision"`
	Keys         int       `json:"keys"`
	Bytes        int64     `json:"bytes"`
	Proof        string    `json:"proof"`
	ComparedWith []string  `json:"compared_with,omitempty"`
	Problem      string    `json:"problem,omitempty"`
}

func (p Program) listBackups(state statedir.Dir, asJSON bool) error {
	now := time.Now()
	anyDate := now.AddDate(100, 0, 0) // a wrong clock must not hide a backup
	all := state.Backups(anyDate)
	for _, dir := range state.BackupDirs(0, anyDate) {
		for _, skipped := range backupdir.SkippedAfter(dir, view.Saved{}, backupdir.TrustsChecksum) {
			if !slices.ContainsFunc(all, func(b backupdir.Backup) bool { return b.Path == skipped.Path }) {
				fmt.Fprintln(p.Stderr, "warning:", skipped)
			}
		}
	}
	if len(all) == 0 {
		fmt.Fprintf(p.Stderr, "%s has no record of a backup that still exists\n", state.SnapshotsDir())
		return nil
	}
	table := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	if !asJSON {
		fmt.Fprintln(table, "TAKEN\tAGE\tCLUSTER\tREVISION\tKEYS\tSIZE\tPROOF\tFILE")
	}
	for _, b := range all {
		if b.Bytes <= largestVerifiedBackup {
			if err := backupdir.Verify(b.Saved); err != nil {
				b.Problem = err.Error()
			}
		}
		l := listedBackup{Path: b.Path, Taken: b.Taken, ClusterID: view.ID(b.ClusterID), Revision: b.Revision, Keys: b.Keys, Bytes: b.Bytes,
			Proof: proofOf(b), ComparedWith: b.Comparison.Agree, Problem: b.Problem}
		if !asJSON {
			fmt.Fprintf(table, "%s\t%s\t%s\t%d\t%d\t%s\t%s\t%s\n", l.Taken.UTC().Format(historyTime), age(now.Sub(l.Taken)),
				l.ClusterID, l.Revision, l.Keys, textfmt.Bytes(l.Bytes), l.Proof, oneLine(l.Path))
		} else if err := p.printJSON(l); err != nil {
			return err
		}
	}
	return table.Flush()
}

func proofOf(b backupdir.Backup) string {
	switch {
	case !b.IsValid():
		return "failed"
	case !b.IsProven:
		return "none"
	case b.Comparison.IsConfirmed():
		return "proven"
	}
	return "proven-alone"
}

func age(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d >= 2*day:
		return fmt.Sprintf("%dd", d/day)
	case d >= time.Hour:
		return fmt.Sprintf("%dh", d/time.Hour)
	}
	return fmt.Sprintf("%dm", d/time.Minute)
}
