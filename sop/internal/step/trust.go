package step

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ClientTrustFiles returns the trust bundles with which known clients verify members, without
// duplicates.
func ClientTrustFiles(v view.View) []plan.PEMFile {
	return clientPEMFiles(v, func(c plan.ClientTLS) string { return c.CA })
}

// ClientCertFiles returns the certificates that known clients present.
func ClientCertFiles(v view.View) []plan.PEMFile {
	return clientPEMFiles(v, func(c plan.ClientTLS) string { return c.Cert })
}

func clientPEMFiles(v view.View, path func(plan.ClientTLS) string) []plan.PEMFile {
	var all []plan.PEMFile
	for _, c := range plan.KnownClients(v) {
		if f := (plan.PEMFile{Host: c.Host, Path: path(c)}); f.Path != "" && !plan.IsMemberFile(v, f) && !slices.Contains(all, f) {
			all = append(all, f)
		}
	}
	return all
}

// PEMContent returns the content of a certificate file on a host, or an error that says why it is
// unavailable.
func PEMContent(v view.View, f plan.PEMFile) ([]byte, error) {
	facts, err := view.HostFacts(v, f.Host)
	if err != nil {
		return nil, err
	}
	if err := view.CheckReadableIn(f.Host, facts, f.Path); err != nil {
		return nil, err
	}
	switch got := facts.Files[f.Path]; {
	case !got.Exists:
		return nil, fmt.Errorf("%s does not exist on %s", f.Path, f.Host)
	case got.Problem != "":
		return nil, fmt.Errorf("%s on %s cannot be read: %s", f.Path, f.Host, got.Problem)
	case pki.NotAfter(got.Content).IsZero():
		return nil, fmt.Errorf("%s on %s contains no readable certificate", f.Path, f.Host)
	default:
		return got.Content, nil
	}
}

// TrustsBothCAs holds when a file contains both the signing CA and the other CA, which is the next
// or the previous one.
func TrustsBothCAs(f plan.PEMFile) plan.Condition {
	return func(v view.View) error {
		if OtherCA(v.Admin) == nil {
			return fmt.Errorf("the new CA has not been created yet")
		}
		text, err := PEMContent(v, f)
		if err != nil {
			return err
		}
		for _, ca := range [][]byte{v.Admin.Signer, OtherCA(v.Admin)} {
			if !pki.HoldsCerts(text, ca) {
				return fmt.Errorf("%s on %s does not contain the CA %s", f.Path, f.Host, CAName(ca))
			}
		}
		return nil
	}
}

// OtherCARemoved holds when a file does not contain the non-signing CA, or when that CA no longer
// exists.
func OtherCARemoved(f plan.PEMFile) plan.Condition {
	return func(v view.View) error {
		ca := OtherCA(v.Admin)
		if ca == nil {
			return nil
		}
		text, err := PEMContent(v, f)
		if err != nil {
			return err
		}
		if !pki.HoldsNone(text, ca) {
			return fmt.Errorf("%s on %s still contains the CA %s", f.Path, f.Host, CAName(ca))
		}
		return nil
	}
}

// StartedAfterChange holds when a unit on a host was started after the given files last changed, or
// is not running. In both cases it has read the files or will read them.
func StartedAfterChange(name, unit string, paths ...string) plan.Condition {
	return guard.OnHost(name, func(v view.View, facts host.Facts) error {
		u := facts.Units[unit]
		if !u.Runs() {
			return nil
		}
		for _, p := range paths {
			if p != "" && facts.Files[p].Exists && !u.Since.After(v.Admin.Clients.SettingsChangedAt(v.HostOrZero(name), p)) {
				return fmt.Errorf("%s on %s was started before %s was changed, and reads that file only at startup",
					strings.TrimSuffix(unit, ".service"), name, p)
			}
		}
		return nil
	})
}

// TrustLoaded holds when the member on a host has loaded its current trust bundle.
func TrustLoaded(name string) plan.Condition {
	return func(v view.View) error {
		return StartedAfterChange(name, v.UnitName(name), v.LayoutOn(name).CA)(v)
	}
}

// ClientHasLoaded holds when a client has loaded the current content of the given files.
func ClientHasLoaded(c plan.ClientTLS, paths ...string) plan.Condition {
	return func(v view.View) error {
		if c.Kind != view.VIPConf {
			return nil // it reads them for each connection
		}
		return StartedAfterChange(c.Host, plan.ClientReading(v.HostOrZero(c.Host), c.From).Unit, paths...)(v)
	}
}

// CAName returns the name and fingerprint of a CA certificate, for messages.
func CAName(certPEM []byte) string {
	name, print := pki.Named(certPEM)
	return fmt.Sprintf("%s (%s)", name, print)
}

// This file has the actions of a CA rotation. They change files/pki/ca, the trust bundles on
// hosts, and the clients' certificates.

// OtherCA returns the CA of a rotation that is neither signing nor about to sign: the next CA
// or the previous one. It returns nil if there is none.
func OtherCA(a view.AdminView) []byte {
	if r := a.Rotation; r.Old == nil || r.Next != nil && !pki.HoldsCerts(a.Signer, r.Next) {
		return r.Next
	}
	return a.Rotation.Old
}

// EditedTrustBundle returns the trust bundle with the edit applied.
func EditedTrustBundle(v view.View, a plan.EditTrust) (host.WriteFile, error) {
	f := v.HostOrZero(a.Host).Facts.Files[a.Path]
	text, err := PEMContent(v, plan.PEMFile{Host: a.Host, Path: a.Path})
	if err != nil {
		return host.WriteFile{}, err
	}
	if a.Retire {
		text, err = pki.RemoveCerts(text, OtherCA(v.Admin))
	} else {
		text, err = pki.AddCerts(text, slices.Concat(v.Admin.Signer, OtherCA(v.Admin)))
	}
	if err != nil {
		return host.WriteFile{}, fmt.Errorf("%s on %s: %w", a.Path, a.Host, err)
	}
	return WriteLike(f, a.Path, text), nil
}
