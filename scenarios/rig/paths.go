package rig

import (
	"cmp"
	"context"
	"path"
	"regexp"
	"time"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop/config"
)

// Address returns the address of a host. The harness knows hosts by their addresses only,
// so it converts the host names of a layout wherever they enter.
func (r *Rig) Address(name string) string {
	h, _ := r.Layout.Host(name)
	return cmp.Or(h.Address, name)
}

// ListedAs returns the name that a host has, or would have, in the inventory.
func (r *Rig) ListedAs(name string) string {
	h, _ := r.Layout.Host(name)
	return cmp.Or(h.Listed, name)
}

// PlainHTTP reports whether the members run without TLS.
func (r *Rig) PlainHTTP() bool { return r.Layout != nil && !r.Layout.TLS() }

// Paths returns where the member on a host has its data and its certificates.
func (r *Rig) Paths(name string) fault.Paths {
	h, ok := r.Layout.Host(name)
	if !ok {
		return fault.Paths{DataDir: cmp.Or(r.TwinLayout().DataDirs[name], config.DefaultDataDir), CA: config.CAPath, Cert: config.ServerCertPath, Key: config.ServerKeyPath, Conf: r.ConfPath()}
	}
	p := fault.Paths{DataDir: r.Layout.DataDir, Conf: r.ConfPath(), Listed: h.Listed}
	if p.Conf == config.UnitPath {
		p.Conf = cmp.Or(r.followed.unit(name).Path, p.Conf)
	}
	if !r.PlainHTTP() {
		pair := r.Layout.Pairs[0]
		p.CA, p.Cert, p.Key = r.Layout.CA, h.Expand(pair.Cert), h.Expand(pair.Key)
	}
	return p
}

// DataDir returns the data directory of the member on a host.
func (r *Rig) DataDir(name string) string { return r.Paths(name).DataDir }

// ConfPath returns the file with a member's settings, which may be the unit.
func (r *Rig) ConfPath() string {
	if r.Layout == nil {
		return config.ConfPath
	}
	return cmp.Or(r.Layout.Conf, config.UnitPath)
}

// KeyDirs returns the directory of a member's private key, if it has one.
func (r *Rig) KeyDirs(name string) []string {
	if r.PlainHTTP() {
		return nil
	}
	return []string{path.Dir(r.Paths(name).Key)}
}

// An EndpointList is what a client's file on a host lists.
type EndpointList struct {
	Path    string
	URLs    []string
	Written time.Time
	Single  bool // the client is not meant to know all members
}

// EndpointLists reads etcdctl's environment on a host, or the files of a layout's clients.
// It skips files that are missing. If one cannot be read, the error wraps ErrInfrastructure.
func (r *Rig) EndpointLists(ctx context.Context, name string) (lists []EndpointList, err error) {
	if r.Layout == nil {
		content, written, err := r.Backend.Read(ctx, name, config.EnvPath)
		if err != nil {
			return nil, unlessMissing(name, err)
		}
		env, err := config.ParseClientEnv(content)
		if err != nil {
			return nil, err
		}
		return []EndpointList{{Path: config.EnvPath, URLs: env.Endpoints, Written: written}}, nil
	}
	for _, c := range r.Layout.Clients {
		content, written, err := r.Backend.Read(ctx, name, c.Path)
		if err := unlessMissing(name, err); err != nil {
			return nil, err
		}
		if err == nil {
			lists = append(lists, EndpointList{c.Path, r.Layout.Endpoints(content), written, c.Single})
		}
	}
	return lists, nil
}

// A TwinHosts is how a twin differs from the built-in inventory.
type TwinHosts struct {
	Renamed  HostMap           // for a built-in scenario
	DataDirs map[string]string // by host
}

// TwinLayout returns r.Twin, or the zero value.
func (r *Rig) TwinLayout() TwinHosts { return *cmp.Or(r.Twin, &TwinHosts{}) }

// A HostMap maps the addresses of the built-in inventory to the hosts of a twin. The two
// may overlap, so it must be applied to a text only once.
type HostMap map[string]string

var anyIPv4 = regexp.MustCompile(`\b\d+\.\d+\.\d+\.\d+\b`)

// Replace replaces the addresses in a text.
func (r HostMap) Replace(text string) string {
	return anyIPv4.ReplaceAllStringFunc(text, func(address string) string { return cmp.Or(r[address], address) })
}

// ReplaceEach is Replace for several texts.
func (r HostMap) ReplaceEach(texts []string) (renamed []string) {
	for _, text := range texts {
		renamed = append(renamed, r.Replace(text))
	}
	return renamed
}

// InLab puts the lab's addresses into a text from the code of a scenario.
func (r *Rig) InLab(text string) string { return r.Backend.Here(r.TwinLayout().Renamed.Replace(text)) }
