package scenarios

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/internal/layout"
)

// A LabLayout describes a lab whose cluster is installed as another tool would install it.
// Create a lab with its inventory and hosts, then call Install.
type LabLayout struct {
	Inventory []byte
	Hosts     []string // addresses of the members and the spare hosts
	DataDir   string

	record layoutRecord
}

// NewLabLayout returns a layout on the built-in hosts and on further spare hosts.
// docs/labs.md lists the names.
func NewLabLayout(name string, spares ...string) (*LabLayout, error) {
	_, builtIn := BuiltIn()
	record := Start{Layout: name, SpareHosts: append(builtIn, spares...)}.layoutRecord()
	c, err := record.cluster()
	if err != nil {
		return nil, err
	}
	content, err := c.Inventory()
	return &LabLayout{content, slices.Concat(record.Members, record.Spares), c.DataDir, record}, err
}

// Install starts the cluster in the new lab that an inventory file belongs to. The error
// wraps errors.ErrUnsupported if that kind of lab cannot have the layout.
func (l *LabLayout) Install(ctx context.Context, inventory string) error {
	lab, err := OpenRunningLab(ctx, RunningLabSpec{Inventory: inventory})
	if err != nil {
		return err
	}
	if err = lab.rig.useLayout(l.record); err == nil {
		err = lab.rig.installLayout(ctx)
	}
	return errors.Join(err, lab.Close())
}

// LabAddresses returns the address of each host name of the lab in a directory. Only a lab
// with a layout has such names.
func LabAddresses(dir string) (map[string]string, error) {
	c, err := layoutIn(dir)
	return c.Addresses(), err
}

// layoutFile holds a layoutRecord, in the directory of a lab that has a layout.
const layoutFile = "layout.json"

type layoutRecord struct {
	Name    string   `json:"name"`
	Members []string `json:"members"`
	Spares  []string `json:"spares"`
	// Captured is set for a twin of a capture, and has the addresses of the lab.
	Captured *layout.Cluster `json:"captured,omitempty"`
}

func (s Start) layoutRecord() layoutRecord {
	r := layoutRecord{Name: s.Layout, Members: s.members()}
	_, spares := s.inventory()
	for _, h := range append(spares, s.SpareHosts...) {
		if !slices.Contains(r.Spares, h) {
			r.Spares = append(r.Spares, h)
		}
	}
	return r
}

func (r layoutRecord) cluster() (*layout.Cluster, error) {
	if r.Captured != nil {
		return r.Captured, nil
	}
	l, err := layout.Named(r.Name)
	if err != nil {
		return nil, err
	}
	if len(r.Members) == 0 {
		return nil, fmt.Errorf("layout %s needs a member, and all its hosts are listed as spare hosts", r.Name)
	}
	for _, h := range r.Spares {
		if a, _ := netip.ParseAddr(h); !a.Is4() {
			return nil, fmt.Errorf("spare host %s: a lab with a layout needs IPv4 addresses", h)
		}
	}
	return l.On(r.Members, r.Spares), nil
}

// layoutIn returns the layout of the lab in a directory, or nil.
func layoutIn(dir string) (*layout.Cluster, error) {
	content, err := os.ReadFile(filepath.Join(dir, layoutFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var r layoutRecord
	if err == nil {
		err = json.Unmarshal(content, &r)
	}
	if err != nil {
		return nil, fmt.Errorf("read the layout of the lab in %s: %w", dir, err)
	}
	return r.cluster()
}

// layoutTwin is Start.twin for a start with a layout.
func (s Start) layoutTwin() (*twin, error) {
	if s.Inventory != nil || s.Vars != "" || s.Infra || s.Blank || s.Users {
		return nil, errors.New("a layout has its own inventory and a running cluster without users; it cannot be combined with an inventory, variables, an infra host, createCluster or enableAuth")
	}
	r := s.layoutRecord()
	c, err := r.cluster()
	if err != nil {
		return nil, err
	}
	content, err := c.Inventory()
	return &twin{members: r.Members, spares: r.Spares, inventory: content, founding: content, layout: s.layout()}, err
}

// useLayout records that the lab has a layout. The record has the addresses of the scenarios.
func (r *Rig) useLayout(record layoutRecord) (err error) {
	record.Members, record.Spares = mapped(record.Members, r.backend.Here), mapped(record.Spares, r.backend.Here)
	if r.layout, err = record.cluster(); err != nil {
		return err
	}
	if r.layout.NamedURLs && r.backend.Kind() == loopbackLab {
		return fmt.Errorf("layout %s has host names in its URLs, which a loopback lab cannot resolve; lab:doctor says how to allow namespaces: %w", record.Name, errors.ErrUnsupported)
	}
	return writeJSON(filepath.Join(r.backend.Dir(), layoutFile), record)
}

// installLayout starts the layout's cluster. The admin host gets only the CA.
func (r *Rig) installLayout(ctx context.Context) (err error) {
	var ca *layout.Credential
	if r.layout.TLS() {
		if ca, err = layout.NewCA(time.Now()); err != nil {
			return err
		}
		cert, key := r.pki().CACertPath(), r.pki().CAKeyPath()
		if err := errors.Join(os.MkdirAll(filepath.Dir(key), 0o700), os.WriteFile(cert, ca.CertPEM, 0o644), os.WriteFile(key, ca.KeyPEM, 0o600)); err != nil {
			return err
		}
	}
	for _, h := range r.layout.Hosts() {
		if err := r.backend.PrepareForLayout(ctx, h, r.layout.HostsFile()); err != nil {
			return fmt.Errorf("prepare %s for layout %s: %w", h.Address, r.layout.Name, err)
		}
	}
	if err := r.layout.Install(ctx, r.backend.Host, ca); err != nil {
		return fmt.Errorf("install layout %s: %w", r.layout.Name, err)
	}
	return nil
}
