package inventory

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A Report is what an inventory says of one group, with the origin of each value.
// It holds no secret.
type Report struct {
	Inventory string `json:"inventory"`
	Config    string `json:"ansible_cfg,omitempty"`
	Group     string `json:"group"`
	// Files are all inventory files, and the group_vars and host_vars that apply
	// to a member or client.
	Files    []string        `json:"files"`
	Members  []ReportHost    `json:"members"`
	Clients  []ReportHost    `json:"clients"`
	Errors   []ReportFinding `json:"errors"`
	Warnings []ReportFinding `json:"warnings"`
}

// A ReportHost is a member or a client in a Report.
type ReportHost struct {
	Host string `json:"host"`
	// Name is that of the member, or of the PostgreSQL cluster.
	Name string `json:"name,omitempty"`
	// Roles are any of member, postgres, infra and admin.
	Roles []string `json:"roles"`
	File  string   `json:"file,omitempty"`
	Line  int      `json:"line,omitempty"`
	// Variables are those that etcdrill uses for the host and that are set.
	Variables map[string]ReportValue `json:"variables"`
}

// A ReportValue is the value of a variable, and where it is set.
type ReportValue struct {
	Value      any    `json:"value"` // nil where it is secret or unresolved
	Secret     bool   `json:"secret,omitempty"`
	Unresolved string `json:"unresolved,omitempty"` // the reason
	File       string `json:"file"`                 // or $NAME for the environment
	Line       int    `json:"line,omitempty"`
}

// A ReportFinding is a Finding in a Report.
type ReportFinding struct {
	File    string `json:"file"`
	Line    int    `json:"line,omitempty"`
	Message string `json:"message"`
	Fix     string `json:"fix,omitempty"`
}

// Report describes one group. The error is ErrNoGroup.
func (v *Inventory) Report(group string) (Report, error) {
	findings := v.Lint(group)
	v.mu.Lock()
	defer v.mu.Unlock()
	g, err := v.withClients(group)
	if err != nil {
		return Report{}, err
	}
	g.index = indexClients(g)
	r := Report{Inventory: v.Path, Config: v.config.Path, Group: group,
		Members: []ReportHost{}, Clients: []ReportHost{}, Errors: []ReportFinding{}, Warnings: []ReportFinding{}}
	for _, s := range v.sources {
		r.Files = append(r.Files, s.path)
	}
	files := map[string]bool{}
	describe := func(name string, at place, names []string) ReportHost {
		x := v.hostVars(name)
		h := ReportHost{Host: name, Variables: map[string]ReportValue{}}
		if _, listed := v.hosts[name]; listed {
			h.File, h.Line = v.located(at).file, at.line
		}
		if p, ok := g.PostgresOn(name); ok {
			h.Name, h.Roles, names = p.Cluster, append(h.Roles, "postgres"), slices.Concat(names, clientVariables())
		}
		if g.index.isInfra[name] {
			h.Roles = append(h.Roles, "infra")
		}
		if name == g.AdminHost {
			h.Roles = append(h.Roles, "admin")
		}
		for _, name := range names {
			if y, ok := x.get(x.strongest(name)); ok {
				h.Variables[y.name] = v.reportValue(y)
			}
		}
		for _, f := range x.files {
			for _, path := range f.paths {
				files[path] = true
			}
		}
		return h
	}
	for _, m := range g.Hosts {
		h := describe(m.Name, m.at(), append(memberVariables(), v.hostVars(m.Name).addressSources()...))
		if h.Name, h.Roles = "", append([]string{"member"}, h.Roles...); m.HasSeq || m.MemberName != "" {
			h.Name = g.MemberName(m)
		}
		r.Members = append(r.Members, h)
	}
	for _, name := range g.Clients() {
		var at place
		if _, listed := v.hosts[name]; listed {
			at = v.postgresEntry(name).at()
		}
		r.Clients = append(r.Clients, describe(name, at, append(connectionVariables(), "ansible_become_password")))
	}
	r.Files = append(r.Files, slices.Sorted(maps.Keys(files))...)
	for _, f := range findings {
		item := ReportFinding{cmp.Or(f.File, v.Path), f.Line, f.Text, f.Fix}
		if f.Level == Fault {
			r.Errors = append(r.Errors, item)
			continue
		}
		if f.Clients {
			item.Message += "; changes that involve clients are refused"
		}
		r.Warnings = append(r.Warnings, item)
	}
	return r, nil
}

func (v *Inventory) reportValue(y variable) ReportValue {
	value := ReportValue{File: v.located(y.at()).file, Line: y.key.Line, Secret: isSecret(y.name) || len(y.secrets) > 0 || passwordInArgs.MatchString(y.value.Value)}
	if y.unresolved != nil {
		value.Unresolved = y.unresolved.why
	} else if !value.Secret {
		value.Value = withoutSecrets(v.plain(y.value))
	}
	return value
}

func (x ReportValue) String() string {
	switch {
	case x.Unresolved != "":
		return "(unknown)"
	case x.Secret:
		return "(secret)"
	}
	if s, ok := x.Value.(string); ok && s != "" && !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' }) {
		return s
	}
	text, _ := json.Marshal(x.Value) // values of Host.Vars can all be written
	return string(text)
}

// Text is the Report as people read it. What all members or all clients have in
// common is printed once.
func (r Report) Text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "inventory %s, group %s\n", r.Inventory, r.Group)
	if r.Config != "" {
		fmt.Fprintf(&b, "configuration %s\n", r.Config)
	}
	dir := r.Inventory[:strings.LastIndex(r.Inventory, "/")+1]
	at := func(file string, line int) string {
		if file == "" {
			return "not in the inventory"
		}
		return place{strings.TrimPrefix(file, dir), line}.String()
	}
	for _, section := range []struct {
		title, count string
		hosts        []ReportHost
	}{{"members", strconv.Itoa(len(r.Members)), r.Members}, {"clients", r.countClients(), r.Clients}} {
		fmt.Fprintf(&b, "\n%s: %s\n", section.title, section.count)
		var rows []reportRow
		variables := func(vars map[string]ReportValue, show func(string) bool) {
			for _, name := range slices.Sorted(maps.Keys(vars)) {
				if x := vars[name]; show(name) {
					rows = append(rows, reportRow{"    " + name, x.String(), at(x.File, x.Line)})
				}
			}
		}
		common := commonVariables(section.hosts)
		for _, h := range section.hosts {
			roles := strings.TrimSpace(h.Name + " (" + strings.Join(h.Roles, ", ") + ")")
			rows = append(rows, reportRow{"  " + h.Host, roles, at(h.File, h.Line)})
			variables(h.Variables, func(name string) bool { _, shared := common[name]; return !shared })
		}
		if len(common) > 0 {
			rows = append(rows, reportRow{name: "  all " + section.title})
			variables(common, func(string) bool { return true })
		}
		writeRows(&b, rows)
	}
	b.WriteString("\n")
	for _, section := range []struct {
		level    string
		findings []ReportFinding
	}{{"error", r.Errors}, {"warning", r.Warnings}} {
		for _, f := range section.findings {
			fmt.Fprintf(&b, "%s: %s: %s\n", section.level, at(f.File, f.Line), f.Message)
			if f.Fix != "" {
				fmt.Fprintf(&b, "  fix: %s\n", f.Fix)
			}
		}
	}
	fmt.Fprintf(&b, "errors: %d, warnings: %d\n", len(r.Errors), len(r.Warnings))
	return trailingSpace.ReplaceAllString(b.String(), "\n")
}

// countClients counts the database hosts among the members too.
func (r Report) countClients() string {
	shared := 0
	for _, m := range r.Members {
		if slices.Contains(m.Roles, "postgres") {
			shared++
		}
	}
	switch {
	case shared > 0:
		return fmt.Sprintf("%d, of which %d on the members' hosts above", shared+len(r.Clients), shared)
	case len(r.Clients) == 0:
		return "none listed; those on the members' hosts are found anyway"
	}
	return strconv.Itoa(len(r.Clients))
}

var trailingSpace = regexp.MustCompile(` +\n`)

// commonVariables are those that two or more hosts all have from the same line.
func commonVariables(hosts []ReportHost) map[string]ReportValue {
	if len(hosts) < 2 {
		return nil
	}
	common := maps.Clone(hosts[0].Variables)
	for _, h := range hosts[1:] {
		maps.DeleteFunc(common, func(name string, x ReportValue) bool {
			y, ok := h.Variables[name]
			return !ok || x.File != y.File || x.Line != y.Line || x.String() != y.String()
		})
	}
	return common
}
