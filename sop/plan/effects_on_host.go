package plan

import (
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/view"
)

// hostEffects returns the effects of an action that needs only its host. Package host cannot declare them,
// because it knows nothing of plans. An action that is missing here is opaque.
func hostEffects(v view.View, name string, a host.Act) []Effect {
	switch a := a.(type) {
	case host.WriteFile:
		content := a.Content
		if content == nil {
			content = []byte{}
		}
		return []Effect{WritesFile{Host: name, Path: a.Path, Content: content, IsSecret: a.Secret}}
	case host.RemoveFile:
		return []Effect{RemovesFile{name, a.Path}}
	case host.MakeDir:
		return []Effect{MakesDir{name, a.Path}}
	case host.SetAside:
		return []Effect{EmptiesDir{Host: name, Path: a.Path, AsideStamp: a.Stamp}}
	case host.Delete:
		return []Effect{EmptiesDir{Host: name, Path: a.Path}}
	case host.PutFile:
		return []Effect{PlacesData{name, a.Path}}
	case host.CopyDir:
		return []Effect{PlacesData{name, a.Path}}
	case host.LinkDir:
		return []Effect{PlacesData{name, a.Path}}
	case host.ReplayLog:
		return []Effect{PlacesData{name, a.Work}}
	case host.RestoreData:
		if a.WALDir == "" {
			return []Effect{PlacesData{name, a.DataDir}}
		}
		return []Effect{PlacesData{name, a.DataDir}, PlacesData{name, a.WALDir}}
	case host.PutProgram:
		return []Effect{InstallsProgram{Host: name, Path: a.Path}}
	case host.CopyProgram:
		return []Effect{InstallsProgram{Host: name, Path: a.Path}}
	case host.InstallPackage:
		return []Effect{InstallsProgram{Host: name, Path: config.BinaryPath, Package: a.Package}}
	case host.AddUser:
		return []Effect{AddsSystemUser{name, a.Name}}
	case host.Systemctl:
		isEtcd := strings.TrimSuffix(a.Unit, ".service") == strings.TrimSuffix(v.UnitName(name), ".service")
		return []Effect{ChangesUnit{Host: name, Unit: a.Unit, Verb: a.Verb, IsEtcd: isEtcd}}
	case host.Claim, host.Release, host.Note: // the run's own lock and log
		return nil
	case host.Command:
		if a.TakesDown {
			return []Effect{Opaque{name}, ChangesUnit{Host: name, Unit: v.UnitName(name), Verb: host.Restart, IsEtcd: true}}
		}
	}
	return []Effect{Opaque{name}}
}
