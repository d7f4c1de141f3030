package repository

import (
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// groups lists the folders of the layers, in the root or under internal. The packages in one may import those in the folders after it.
var groups = map[string][]string{
	"sop": {
		"fake", "output", "status", "engine", "rules", "target", "procedure", "observe", "facts", "step", "logins", "state", "health",
		"recovery", "guard", "plan", "view", "postgres", "advice", "etcd", "system", "text", "memo",
	},
	"scenarios": {"runs", "suite", "execute", "scenario", "judge", "rig", "result", "moment"},
}

// layers is stricter, and names single packages: it keeps a procedure from observing, for example.
// It gives, for each layer, those directly below it. A layer may import those, and whatever
// they may import. Any other package in those folders is a leaf, and imports no layer.
var layers = map[string]map[string][]string{
	"sop": {
		"view": nil, "fact": {"view"}, "show": {"view"}, "safeguard": {"fact", "show"}, "plan": {"safeguard"},
		"guard": {"plan"}, "census": {"plan"}, "health": {"census", "guard"},
		"recovery": {"guard"}, "logins": {"health"}, "step": {"logins", "recovery"},
		"snapshotfile": {"view"}, "journal": {"plan"}, "backupdir": {"snapshotfile"},
		"statedir": {"health", "journal", "backupdir"},
		"facts":    {"health"}, "ask": {"facts"}, "observe": {"statedir", "ask"},
		"procedure": {"step", "journal", "snapshotfile"}, "auth": {"procedure"}, "backup": {"procedure"}, "lifecycle": {"auth"},
		"maintenance": {"procedure"}, "membership": {"maintenance"}, "rollout": {"procedure"}, "rotation": {"procedure"},
		"wayback": {"backup", "lifecycle", "maintenance", "membership", "rollout", "rotation"},
		"rules":   {"procedure", "facts"}, "perform": {"rules", "observe"}, "runnotes": {"rules", "observe"},
		"engine": {"perform", "runnotes"},
		"target": {"wayback"}, "builder": {"observe", "target"}, "predict": {"builder", "engine"}, "remedy": {"predict"},
		"clientadvice": {"remedy"}, "diagnose": {"clientadvice"}, "report": {"diagnose"}, "metrics": {"report"}, "describe": {"report"}, "output": {"describe"},
		"fake": {"output"}, "life": {"fake"}, "viewtest": {"view"},
	},
	"scenarios": {
		"wording": nil, "moment": {"wording"}, "result": {"moment"}, "rig": {"result"}, "monitor": {"rig"},
		"rules": {"result"}, "judge": {"monitor", "rules"}, "scenario": {"judge"}, "file": {"scenario"}, "suite": {"file"},
		"execute": {"scenario"}, "interactive": {"execute"}, "rehearse": {"execute"}, "story": {"execute"},
		"bench": {"rehearse"}, "runner": {"execute", "file", "suite"}, "explore": {"runner"},
	},
}

func isBelow(order map[string][]string, lower, upper string) bool {
	return slices.ContainsFunc(order[upper], func(next string) bool {
		return next == lower || isBelow(order, lower, next)
	})
}

// groupOf returns the folder of the layers that has a package. Every folder under internal is one.
func groupOf(root, dir string) (group string, found bool) {
	below, isInternal := strings.CutPrefix(dir, root+"/internal/")
	group, _, _ = strings.Cut(strings.TrimPrefix(below, root+"/"), "/")
	isInRoot := strings.HasPrefix(dir, root+"/") && slices.Contains(groups[root], group)
	return group, isInternal || isInRoot
}

func isLayered(root, dir string) bool {
	_, found := groupOf(root, dir)
	return found
}

func mayImport(root, dir, imported string) bool {
	own, _ := groupOf(root, dir)
	other, found := groupOf(root, imported)
	if !found {
		return imported != root // the public package is above all
	}
	if slices.Index(groups[root], other) < slices.Index(groups[root], own) {
		return false
	}
	_, isLayer := layers[root][path.Base(imported)]
	return !isLayer || isBelow(layers[root], path.Base(imported), path.Base(dir))
}

func TestLayersImportDownward(t *testing.T) {
	require.False(t, mayImport("sop", "sop/internal/etcd/member", "sop/internal/postgres/clients"))
	require.False(t, mayImport("sop", "sop/procedure", "sop/observe"))
	v := violations{}
	for _, f := range sources(t) {
		root, _, _ := strings.Cut(f.dir, "/")
		if groups[root] == nil || !isLayered(root, f.dir) || strings.HasSuffix(f.path, "_test.go") {
			continue
		}
		for _, imp := range f.ast.Imports {
			imported := strings.TrimPrefix(unquote(imp.Path), module+"/")
			if !mayImport(root, f.dir, imported) {
				v.add(f, imp, "%s imports %s, which is not below it", f.dir, imported)
			}
		}
	}
	v.report(t)
}

func TestEveryLayeredPackageIsInAGroupAndInTheREADME(t *testing.T) {
	for root, want := range groups {
		readme := ReadFile(t, root+"/README.md")
		var folders, names []string
		for dir := range packages(t) {
			if group, found := groupOf(root, dir); found {
				folders = append(folders, group)
				names = append(names, path.Base(dir))
				_, row, hasRow := strings.Cut(readme, "\n| `"+group+"` |")
				require.True(t, hasRow, "%s/README.md has no row for %s", root, group)
				row, _, _ = strings.Cut(row, "\n")
				require.Contains(t, "`"+group+"`"+row, "`"+path.Base(dir)+"`")
			}
		}
		slices.Sort(folders)
		require.ElementsMatch(t, want, slices.Compact(folders))
		require.Subset(t, names, slices.Collect(maps.Keys(layers[root])))
	}
}
