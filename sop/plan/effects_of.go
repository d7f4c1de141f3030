package plan

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/view"
)

// EffectsOf returns the effects of one type that an action has. The action may be nil, as in a step that waits.
func EffectsOf[E Effect](a Act, v view.View) (all []E) {
	if a == nil {
		return nil
	}
	for _, effect := range a.Effects(v) {
		if e, matches := effect.(E); matches {
			all = append(all, e)
		}
	}
	return all
}

// EffectOf returns the first effect of one type that an action has, or the zero value.
func EffectOf[E Effect](a Act, v view.View) (e E, found bool) {
	if all := EffectsOf[E](a, v); len(all) > 0 {
		return all[0], true
	}
	return e, false
}

// HasEffect reports whether an action has an effect of one type.
func HasEffect[E Effect](a Act, v view.View) bool { return len(EffectsOf[E](a, v)) > 0 }

// EffectsIn returns the effects of one type that some steps have, in their order.
func EffectsIn[E Effect](steps []Step, v view.View) (all []E) {
	for _, s := range steps {
		all = append(all, EffectsOf[E](s.Act, v)...)
	}
	return all
}

// MembersThat returns the changes of one kind that some steps make to the members.
func MembersThat(change MemberChange, steps []Step, v view.View) []ChangesMember {
	return slices.DeleteFunc(EffectsIn[ChangesMember](steps, v), func(e ChangesMember) bool { return e.Change != change })
}

// ChangedPaths returns the files and directories that an action may write, move or delete on its host.
func ChangedPaths(a Act, v view.View) (paths []string) {
	if a == nil {
		return nil
	}
	for _, effect := range a.Effects(v) {
		switch e := effect.(type) {
		case WritesFile:
			paths = append(paths, e.Path)
		case RemovesFile:
			paths = append(paths, e.Path)
		case MakesDir:
			paths = append(paths, e.Path)
		case EmptiesDir:
			paths = append(paths, e.Path)
		case PlacesData:
			paths = append(paths, e.Path)
		case InstallsProgram:
			paths = append(paths, e.Path)
		}
	}
	return paths
}

// TLSFileOf returns the path of the TLS file that an action writes, or "".
func TLSFileOf(a Act, v view.View) string {
	if write, _ := EffectOf[WritesFile](a, v); write.Role == TLSFile {
		return write.Path
	}
	return ""
}
