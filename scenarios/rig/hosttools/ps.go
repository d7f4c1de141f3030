package hosttools

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
)

// The default columns of ps, ps -f, ps x and ps u.
const (
	plainColumns = "pid,tty,time,ucmd"
	fullColumns  = "user=UID,pid,ppid,c,stime,tty,time,cmd"
	bsdColumns   = "pid,tty,stat,time,args"
	userColumns  = "user,pid,%cpu,%mem,vsz,rss,tty,stat,start_time,time,args"
)

// A psColumn is a field of a process, with its heading.
type psColumn struct {
	heading string
	isText  bool // aligned left
	value   func(process) string
}

func psColumns() map[string]psColumn {
	number := func(heading string, value func(process) int) psColumn {
		return psColumn{heading, false, func(p process) string { return strconv.Itoa(value(p)) }}
	}
	text := func(heading string, value func(process) string) psColumn { return psColumn{heading, true, value} }
	name := func(p process) string { return p.name }
	line := func(p process) string { return p.line }
	started := func(p process) string { return time.Now().Add(-p.age).Format("15:04") }
	cpu := psColumn{"%CPU", false, func(p process) string { return fmt.Sprintf("%.1f", p.cpuPercent()) }}
	memory := psColumn{"%MEM", false, func(p process) string { return fmt.Sprintf("%.1f", p.memoryPercent) }}
	return map[string]psColumn{
		"pid":        number("PID", func(p process) int { return p.pid }),
		"ppid":       number("PPID", func(p process) int { return p.parent }),
		"c":          number("C", func(p process) int { return int(p.cpuPercent()) }),
		"rss":        number("RSS", func(p process) int { return p.residentKiB }),
		"vsz":        number("VSZ", func(p process) int { return p.virtualKiB }),
		"etimes":     number("ELAPSED", func(p process) int { return int(p.age.Seconds()) }),
		"etime":      {"ELAPSED", false, func(p process) string { return strings.TrimPrefix(clock(p.age), "00:") }},
		"time":       {"TIME", false, func(p process) string { return clock(p.cpu) }},
		"%cpu":       cpu,
		"pcpu":       cpu,
		"%mem":       memory,
		"pmem":       memory,
		"user":       text("USER", func(p process) string { return p.user }),
		"tty":        text("TTY", func(process) string { return "?" }),
		"stat":       text("STAT", func(p process) string { return p.state }),
		"state":      text("S", func(p process) string { return p.state }),
		"stime":      text("STIME", started),
		"start_time": text("START", started),
		"comm":       text("COMMAND", name),
		"ucmd":       text("CMD", name),
		"args":       text("COMMAND", line),
		"command":    text("COMMAND", line),
		"cmd":        text("CMD", line),
	}
}

func clock(d time.Duration) string { return time.Time{}.Add(d).Format(time.TimeOnly) }

// A psRequest is a command line of ps. A process is listed if any of the selections has it.
type psRequest struct {
	all                bool
	pids, names, users []string
	columns            []psColumn
}

// parsePS reads the options that select processes and columns. Others are unsupported.
func parsePS(args []string) (psRequest, error) {
	var r psRequest
	defaults := plainColumns
	if len(args) > 0 && listsAllInBSDStyle(args[0]) {
		r.all, defaults = true, bsdColumns
		if strings.Contains(args[0], "u") {
			defaults = userColumns
		}
		args = args[1:]
	}
	set := flags("w")
	every, all := set.BoolP("e", "e", false, ""), set.BoolP("A", "A", false, "")
	full, noHeadings := set.BoolP("f", "f", false, ""), set.Bool("no-headers", false, "")
	formats := set.StringSliceP("format", "o", nil, "")
	set.StringSliceVarP(&r.pids, "pid", "p", nil, "")
	set.StringSliceVarP(&r.names, "C", "C", nil, "")
	set.StringSliceVarP(&r.users, "user", "u", nil, "")
	operands, err := parse(set, args, 0)
	if err != nil {
		return r, err
	}
	r.all = r.all || *every || *all
	if selects := r.all || len(r.pids)+len(r.names)+len(r.users) > 0; !selects || len(operands) > 0 {
		return r, unsupported("select the processes with aux, -e, -p, -C or -u")
	}
	if *full {
		defaults = fullColumns
	}
	for _, spec := range strings.Split(cmp.Or(strings.Join(*formats, ","), defaults), ",") {
		name, heading, renamed := strings.Cut(spec, "=")
		column, known := psColumns()[name]
		if !known {
			return r, unsupported("column " + name)
		}
		if renamed || *noHeadings {
			column.heading = ""
		}
		if renamed && !*noHeadings {
			column.heading = heading
		}
		r.columns = append(r.columns, column)
	}
	return r, nil
}

// listsAllInBSDStyle reports whether an argument is ax, aux or the like.
func listsAllInBSDStyle(arg string) bool {
	letters := strings.TrimPrefix(arg, "-")
	return strings.Trim(letters, "auxw") == "" && strings.Contains(letters, "a") && strings.Contains(letters, "x")
}

func (r psRequest) selects(p process) bool {
	byPID := slices.Contains(r.pids, strconv.Itoa(p.pid))
	return r.all || byPID || slices.Contains(r.names, p.name) || slices.Contains(r.users, p.user)
}

// table formats processes. Like ps, it has no line of headings if all are empty.
func (r psRequest) table(processes []process) string {
	rows := make([]string, 1+len(processes))
	for _, column := range r.columns {
		cells := []string{column.heading}
		for _, p := range processes {
			cells = append(cells, column.value(p))
		}
		width := len(slices.MaxFunc(cells, func(a, b string) int { return len(a) - len(b) }))
		if column.isText {
			width = -width
		}
		for i, cell := range cells {
			rows[i] += fmt.Sprintf("%*s ", width, cell)
		}
	}
	var table strings.Builder
	for _, row := range rows {
		if row = strings.TrimRight(row, " "); row != "" {
			table.WriteString(row + "\n")
		}
	}
	return table.String()
}

// ps lists the processes of this host. The real program would list those of the whole lab.
func (c *call) ps(ctx context.Context, args []string) error {
	request, err := parsePS(args)
	if err != nil && c.ByHand {
		return local(ctx, nil, os.Stdout, append([]string{embedded.MachineDir + "/usr/bin/ps"}, args...)...)
	}
	if err != nil {
		return err
	}
	processes, err := c.processes(ctx)
	if err != nil {
		return err
	}
	processes = slices.DeleteFunc(processes, func(p process) bool { return !request.selects(p) })
	if _, err := os.Stdout.WriteString(request.table(processes)); err != nil {
		return err
	}
	if len(processes) == 0 {
		return exitStatus(1)
	}
	return nil
}
