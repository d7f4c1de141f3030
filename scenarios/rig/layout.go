package rig

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
	"github.com/etcdrill/etcdrill/sop/host"
)

// layoutFile holds a LayoutRecord, in the directory of a lab that has a layout.
const layoutFile = "layout.json"

// A LayoutRecord says which layout a lab has, and on which hosts.
type LayoutRecord struct {
	Name    string   `json:"name"`
	Members []string `json:"members"`
	Spares  []string `json:"spares"`
	// Captured is set for a twin of a capture, and has the addresses of the lab.
	Captured *layout.Cluster `json:"captured,omitempty"`
}

// Cluster returns the layout on those hosts.
func (r LayoutRecord) Cluster() (*layout.Cluster, error) {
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

// LayoutIn returns the layout of the lab in a directory, or nil.
func LayoutIn(dir string) (*layout.Cluster, error) {
	content, err := os.ReadFile(filepath.Join(dir, layoutFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var r LayoutRecord
	if err == nil {
		err = json.Unmarshal(content, &r)
	}
	if err != nil {
		return nil, fmt.Errorf("read the layout of the lab in %s: %w", dir, err)
	}
	return r.Cluster()
}

// UseLayout records that the lab has a layout. The record has the addresses of the scenarios.
func (r *Rig) UseLayout(record LayoutRecord) (err error) {
	record.Members, record.Spares = MapHosts(record.Members, r.Backend.Here), MapHosts(record.Spares, r.Backend.Here)
	if r.Layout, err = record.Cluster(); err != nil {
		return err
	}
	if r.Layout.NamedURLs && r.Backend.Kind() == LoopbackLab {
		return fmt.Errorf("layout %s has host names in its URLs, which a loopback lab cannot resolve; lab:doctor says how to allow namespaces: %w", record.Name, errors.ErrUnsupported)
	}
	return result.WriteJSON(filepath.Join(r.Backend.Dir(), layoutFile), record)
}

// InstallLayout starts the layout's cluster. The admin host gets only the CA.
func (r *Rig) InstallLayout(ctx context.Context) (err error) {
	var ca *layout.Credential
	if r.Layout.TLS() {
		if ca, err = layout.NewCA(time.Now()); err != nil {
			return err
		}
		cert, key := r.PKI().CACertPath(), r.PKI().CAKeyPath()
		if err := errors.Join(os.MkdirAll(filepath.Dir(key), 0o700), os.WriteFile(cert, ca.CertPEM, 0o644), os.WriteFile(key, ca.KeyPEM, 0o600)); err != nil {
			return err
		}
	}
	for _, h := range r.Layout.Hosts() {
		if err := r.Backend.PrepareForLayout(ctx, h, r.Layout.HostsFile()); err != nil {
			return fmt.Errorf("prepare %s for layout %s: %w", h.Address, r.Layout.Name, err)
		}
	}
	if err := r.Layout.Install(ctx, r.Backend.Host, ca); err != nil {
		return fmt.Errorf("install layout %s: %w", r.Layout.Name, err)
	}
	return nil
}

// installLayoutStubs is InstallDatabaseStubs for a layout. Its database hosts are those of the first members,
// and have the clients' files already.
func (r *Rig) installLayoutStubs(ctx context.Context) (hosts []string, err error) {
	if len(r.Layout.Clients) == 0 {
		return nil, nil
	}
	stubs := databaseStubs{isSimulated: r.Lab != nil}
	acts := []host.Act{addDatabaseUser()}
	for _, c := range r.Layout.Clients {
		acts = append(acts, stubs.service(c.Service)...)
	}
	for _, h := range r.Layout.Members {
		hosts = append(hosts, h.Address)
	}
	return hosts, parallel.Each(hosts, func(name string) error {
		if _, err := host.DoAll(ctx, r.Backend.Host(name), acts); err != nil {
			return fmt.Errorf("start the database services on %s: %w", name, err)
		}
		return r.giveToPatroni(ctx, name, r.Layout.Clients[0].Path)
	})
}
