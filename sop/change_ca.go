package sop

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// This file has the actions of a CA rotation. They change files/pki/ca, the trust bundles on
// hosts, and the clients' certificates.

// otherCA returns the CA of a rotation that is neither signing nor about to sign: the next CA
// or the previous one. It returns nil if there is none.
func (a AdminView) otherCA() []byte {
	if r := a.Rotation; r.Old == nil || r.Next != nil && !pki.HoldsCerts(a.Signer, r.Next) {
		return r.Next
	}
	return a.Rotation.Old
}

// succession returns the outgoing CA and its replacement. Both are nil if no second CA was
// created.
func (a AdminView) succession() (goes, comes []byte) {
	switch r := a.Rotation; {
	case r.Old != nil && r.Next != nil:
		return r.Old, r.Next
	case r.Old != nil:
		return r.Old, a.Signer
	case r.Next != nil:
		return a.Signer, r.Next
	}
	return nil, nil
}

// A CAVerb is one kind of change in files/pki/ca.
type CAVerb string

// The changes in files/pki/ca.
const (
	MakeNext        CAVerb = "make another CA"
	TrustNext       CAVerb = "trust both CAs"
	SignWithNext    CAVerb = "sign with the other CA"
	TrustOldNoMore  CAVerb = "trust the old CA no more"
	PutOldAside     CAVerb = "put the old CA aside"
	TrustNextNoMore CAVerb = "trust the new CA no more"
	PutNextAside    CAVerb = "put the new CA aside"
)

// ChangeCA makes one change in files/pki/ca.
type ChangeCA struct {
	Do    CAVerb
	Stamp string // timestamp in the name of the archive directory
}

func (a ChangeCA) String() string {
	what := map[CAVerb]string{
		MakeNext:        "create the new CA",
		SignWithNext:    "make the new CA the signing CA",
		TrustOldNoMore:  "stop trusting the old CA",
		PutOldAside:     "archive the old CA",
		TrustNextNoMore: "stop trusting the new CA",
		PutNextAside:    "archive the new CA",
	}[a.Do]
	return cmp.Or(what, string(a.Do)) + " in files/pki"
}

// ByHand implements Act.
func (a ChangeCA) ByHand(View) []string {
	const without = "vi files/pki/ca/ca.crt   # without the certificate in files/pki/ca/%s/ca.crt"
	switch a.Do {
	case MakeNext:
		return []string{"mkdir -m 0700 files/pki/ca/next",
			"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 36500 -subj /CN=pigsty-ca-$(date -u +%Y%m%dT%H%M%SZ) -keyout files/pki/ca/next/ca.key -out files/pki/ca/next/ca.crt"}
	case renewCA:
		old := "files/pki/ca/ca.crt.expired-" + a.Stamp
		return []string{"cp files/pki/ca/ca.crt " + old, "openssl x509 -in " + old + " -signkey files/pki/ca/ca.key -days 36500 -out files/pki/ca/ca.crt"}
	case TrustNext:
		return []string{"cat files/pki/ca/next/ca.crt >> files/pki/ca/ca.crt"}
	case SignWithNext:
		return []string{"mkdir -m 0700 files/pki/ca/old && cp -p files/pki/ca/ca.key files/pki/ca/old/ && openssl x509 -in files/pki/ca/ca.crt -out files/pki/ca/old/ca.crt",
			"cat files/pki/ca/next/ca.crt files/pki/ca/old/ca.crt > files/pki/ca/ca.crt && mv files/pki/ca/next/ca.key files/pki/ca/ca.key && rm -r files/pki/ca/next"}
	case TrustOldNoMore:
		return []string{fmt.Sprintf(without, "old")}
	case TrustNextNoMore:
		return []string{fmt.Sprintf(without, "next")}
	case PutNextAside:
		return []string{"mv files/pki/ca/next files/pki/ca/retired-" + a.Stamp}
	}
	return []string{"mv files/pki/ca/old files/pki/ca/retired-" + a.Stamp}
}

func (s *Site) changeCA(a ChangeCA) (string, error) {
	switch a.Do {
	case MakeNext:
		ca, err := pki.NewCANamed(s.Random, s.Now(), pki.CAName+"-"+Stamp(s.Now()))
		if err != nil {
			return "", err
		}
		return ca.String(), s.PKI.SaveNext(ca)
	case renewCA:
		return "", s.PKI.RenewCA(s.Random, s.Now(), a.Stamp)
	case TrustNext:
		return "", s.PKI.TrustNext()
	case SignWithNext:
		return "", s.PKI.SignWithNext()
	case TrustOldNoMore:
		return "", s.PKI.TrustOldNoMore()
	case TrustNextNoMore:
		return "", s.PKI.TrustNextNoMore()
	case PutOldAside:
		return s.PKI.RetireOld(a.Stamp)
	case PutNextAside:
		return s.PKI.RetireNext(a.Stamp)
	}
	return "", fmt.Errorf("unknown CA change %q", a.Do)
}

// behind returns, for each phase, the other groups of the inventory that have not completed
// that phase since the CA was changed for it. It reads this from the journals. Groups that
// were never contacted from this admin host are not included. Rehearsals are ignored, because
// their directory names contain no procedure.
func (s *Site) behind(f InventoryFile) map[Stride][]string {
	inv, err := f.source()
	if err != nil || len(inv.Groups()) < 2 {
		return nil
	}
	changes := map[Stride]CAVerb{Trust: TrustNext, Sign: SignWithNext}
	gone := map[Stride][]uint64{} // IDs of the clusters that completed each phase
	for _, name := range inside(s.RunsDir(), "*-rotateCerts*/journal.jsonl") {
		records := readRun(name)
		for _, r := range records {
			for stride, do := range changes {
				switch {
				case r.State == Recorded && r.Act == ChangeCA{Do: do}.String():
					gone[stride] = nil // no cluster has completed it for this CA
				case r.State == Finished && strings.HasPrefix(r.Procedure, rotateAuthorityTitle(stride)):
					gone[stride] = append(gone[stride], clusterOfRun(records))
				}
			}
		}
	}
	behind := map[Stride][]string{}
	for _, name := range inv.Groups() {
		id := idIn(s.idPathOf(name))
		if g, err := inv.Group(name); err != nil || name == s.Group || id == 0 || g.Scheme == "http" {
			continue
		}
		for stride := range changes {
			if !slices.Contains(gone[stride], id) {
				behind[stride] = append(behind[stride], name)
			}
		}
	}
	return behind
}

// EditTrust adds a CA to a trust bundle on a host, or removes one, and preserves every
// other byte.
type EditTrust struct {
	Host, Path string
	Retire     bool
}

func (a EditTrust) String() string {
	if a.Retire {
		return fmt.Sprintf("remove the CA from %s on %s", a.Path, a.Host)
	}
	return fmt.Sprintf("add the CA to %s on %s", a.Path, a.Host)
}

// ByHand implements Act.
func (a EditTrust) ByHand(v View) []string {
	if a.Retire {
		dir := "old"
		if v.Admin.Rotation.Old == nil {
			dir = "next"
		}
		return []string{v.onHost(a.Host, shell.Sprintf("vi %s   # without the certificate in files/pki/ca/%s/ca.crt", a.Path, dir))}
	}
	return []string{v.onHost(a.Host, shell.Sprintf("tee -a %s", a.Path)) + " < files/pki/ca/next/ca.crt"}
}

// edited returns the trust bundle with the edit applied.
func (v View) edited(a EditTrust) (host.WriteFile, error) {
	f := v.hostView(a.Host).Facts.Files[a.Path]
	text, err := v.pem(pemFile{a.Host, a.Path})
	if err != nil {
		return host.WriteFile{}, err
	}
	if a.Retire {
		text, err = pki.RemoveCerts(text, v.Admin.otherCA())
	} else {
		text, err = pki.AddCerts(text, slices.Concat(v.Admin.Signer, v.Admin.otherCA()))
	}
	if err != nil {
		return host.WriteFile{}, fmt.Errorf("%s on %s: %w", a.Path, a.Host, err)
	}
	return host.WriteFile{Path: a.Path, Content: text, Owner: f.Owner, Group: f.Group, Mode: f.Mode}, nil
}

// Resign reissues a client's certificate for its existing key.
type Resign struct{ Host, Path string }

func (a Resign) String() string { return fmt.Sprintf("reissue %s on %s", a.Path, a.Host) }

// ByHand implements Act.
func (a Resign) ByHand(v View) []string {
	key := "KEY"
	for _, c := range v.knownClients() {
		if c.Host == a.Host && c.Cert == a.Path && c.Key != "" {
			key = c.Key
		}
	}
	return []string{
		v.onHost(a.Host, shell.Sprintf("openssl x509 -x509toreq -copy_extensions copy -in %s -signkey %s", a.Path, key)) + " > client.csr",
		"openssl x509 -req -copy_extensions copy -days 7300 -CA files/pki/ca/ca.crt -CAkey files/pki/ca/ca.key -in client.csr -out client.crt",
		v.onHost(a.Host, shell.Sprintf("tee %s", a.Path)) + " < client.crt",
	}
}

func (s *Site) resigned(a Resign, v View) (host.WriteFile, error) {
	f := v.hostView(a.Host).Facts.Files[a.Path]
	text, err := v.pem(pemFile(a))
	if err != nil {
		return host.WriteFile{}, err
	}
	ca, err := s.PKI.Load()
	if err != nil {
		return host.WriteFile{}, err
	}
	text, err = ca.Resign(s.Random, s.Now(), text)
	return host.WriteFile{Path: a.Path, Content: text, Owner: f.Owner, Group: f.Group, Mode: f.Mode}, err
}
