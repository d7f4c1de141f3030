package scenarios

import (
	"cmp"
	"context"
	"net"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop/config"
)

// address returns the address of a host. The harness knows hosts by their addresses only,
// so it converts the host names of a layout wherever they enter.
func (r *Rig) address(name string) string {
	h, _ := r.layout.Host(name)
	return cmp.Or(h.Address, name)
}

// listedAs returns the name that a host has, or would have, in the inventory.
func (r *Rig) listedAs(name string) string {
	h, _ := r.layout.Host(name)
	return cmp.Or(h.Listed, name)
}

// unlistByHand takes former members out of the inventory's group, in a layout where
// etcdrill asks the user to do that.
func (r *Rig) unlistByHand(former []string) error {
	if r == nil || r.layout == nil || r.layout.Workers == "" || len(former) == 0 { // a story has no rig
		return nil
	}
	content, err := os.ReadFile(r.Inventory())
	if err != nil {
		return err
	}
	kept, moved := "", ""
	for line := range strings.Lines(string(content)) {
		if name, _, _ := strings.Cut(line, " "); slices.Contains(former, r.address(name)) {
			moved += line
		} else {
			kept += line
		}
	}
	heading := "[" + r.layout.Workers + "]\n"
	return os.WriteFile(r.Inventory(), []byte(strings.Replace(kept, heading, heading+moved, 1)), 0o600)
}

func mapped(words []string, convert func(string) string) (converted []string) {
	for _, w := range words {
		converted = append(converted, convert(w))
	}
	return converted
}

// withHosts converts the hosts in a command line: arguments, values of options, and the
// elements of lists.
func withHosts(args []string, convert func(host string) string) []string {
	return mapped(args, func(arg string) string {
		return strings.Join(mapped(strings.Split(arg, ","), func(element string) string {
			i := strings.LastIndexAny(element, "=:") + 1
			return element[:i] + convert(element[i:])
		}), ",")
	})
}

// connect is backend.Lab.Connect for addresses that may have host names.
func (r *Rig) connect(at string) func(ctx context.Context, address string) (net.Conn, error) {
	dial := r.backend.Connect(at)
	return func(ctx context.Context, address string) (net.Conn, error) {
		if name, port, err := net.SplitHostPort(address); err == nil {
			address = net.JoinHostPort(r.address(name), port)
		}
		return dial(ctx, address)
	}
}

// plainHTTP reports whether the members run without TLS.
func (r *Rig) plainHTTP() bool { return r.layout != nil && !r.layout.TLS() }

// paths returns where the member on a host has its data and its certificates.
func (r *Rig) paths(name string) fault.Paths {
	h, ok := r.layout.Host(name)
	if !ok {
		return fault.Paths{DataDir: cmp.Or(r.twinned().dataDirs[name], config.DefaultDataDir), CA: config.CAPath, Cert: config.ServerCertPath, Key: config.ServerKeyPath, Conf: r.confPath()}
	}
	p := fault.Paths{DataDir: r.layout.DataDir, Conf: r.confPath(), Listed: h.Listed}
	if !r.plainHTTP() {
		pair := r.layout.Pairs[0]
		p.CA, p.Cert, p.Key = r.layout.CA, h.Expand(pair.Cert), h.Expand(pair.Key)
	}
	return p
}

func (r *Rig) dataDir(name string) string { return r.paths(name).DataDir }

// confPath returns the file with a member's settings, which may be the unit.
func (r *Rig) confPath() string {
	if r.layout == nil {
		return config.ConfPath
	}
	return cmp.Or(r.layout.Conf, config.UnitPath)
}

// keyDirs returns the directory of a member's private key, if it has one.
func (r *Rig) keyDirs(name string) []string {
	if r.plainHTTP() {
		return nil
	}
	return []string{path.Dir(r.paths(name).Key)}
}

// An endpointList is what a client's file on a host lists.
type endpointList struct {
	path    string
	urls    []string
	written time.Time
	single  bool // the client is not meant to know all members
}

// endpointLists reads etcdctl's environment on a host, or the files of a layout's clients.
// It skips files that are missing or cannot be read.
func (r *Rig) endpointLists(ctx context.Context, name string) (lists []endpointList, err error) {
	if r.layout == nil {
		content, written, err := r.backend.Read(ctx, name, config.EnvPath)
		if err != nil {
			return nil, nil
		}
		env, err := config.ParseClientEnv(content)
		if err != nil {
			return nil, err
		}
		return []endpointList{{path: config.EnvPath, urls: env.Endpoints, written: written}}, nil
	}
	for _, c := range r.layout.Clients {
		if content, written, err := r.backend.Read(ctx, name, c.Path); err == nil {
			lists = append(lists, endpointList{c.Path, r.layout.Endpoints(content), written, c.Single})
		}
	}
	return lists, nil
}
