package plan

import (
	"cmp"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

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
func (a ChangeCA) ByHand(view.View) []string {
	const without = "vi files/pki/ca/ca.crt   # without the certificate in files/pki/ca/%s/ca.crt"
	switch a.Do {
	case MakeNext:
		return []string{"mkdir -m 0700 files/pki/ca/next",
			"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 36500 -subj /CN=pigsty-ca-$(date -u +%Y%m%dT%H%M%SZ) -addext keyUsage=critical,keyCertSign,cRLSign -keyout files/pki/ca/next/ca.key -out files/pki/ca/next/ca.crt"}
	case RenewCAVerb:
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

// Effects implements Act.
func (ChangeCA) Effects(view.View) []Effect { return []Effect{WritesOnAdminHost{}} }

func (ChangeCA) traits() ActionTraits {
	return ActionTraits{Kind: ActChangeCA, FilesOnly: true}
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
func (a EditTrust) ByHand(v view.View) []string {
	if a.Retire {
		dir := "old"
		if v.Admin.Rotation.Old == nil {
			dir = "next"
		}
		return []string{CommandOnHost(v, a.Host, shell.Sprintf("vi %s   # without the certificate in files/pki/ca/%s/ca.crt", a.Path, dir))}
	}
	return []string{CommandOnHost(v, a.Host, shell.Sprintf("tee -a %s", a.Path)) + " < files/pki/ca/next/ca.crt"}
}

// Effects implements Act.
func (a EditTrust) Effects(view.View) []Effect {
	return []Effect{WritesFile{Host: a.Host, Path: a.Path, Role: TLSFile}}
}

func (a EditTrust) traits() ActionTraits {
	return fileEditTraits(ActEditTrust, a.Host, &view.HostPart{Files: []string{a.Path}})
}

// Resign reissues a client's certificate for its existing key.
type Resign struct{ Host, Path string }

func (a Resign) String() string { return fmt.Sprintf("reissue %s on %s", a.Path, a.Host) }

// ByHand implements Act.
func (a Resign) ByHand(v view.View) []string {
	key := "KEY"
	for _, c := range KnownClients(v) {
		if c.Host == a.Host && c.Cert == a.Path && c.Key != "" {
			key = c.Key
		}
	}
	return []string{
		CommandOnHost(v, a.Host, shell.Sprintf("openssl x509 -x509toreq -copy_extensions copy -in %s -signkey %s", a.Path, key)) + " > client.csr",
		"openssl x509 -req -copy_extensions copy -days 7300 -CA files/pki/ca/ca.crt -CAkey files/pki/ca/ca.key -in client.csr -out client.crt",
		CommandOnHost(v, a.Host, shell.Sprintf("tee %s", a.Path)) + " < client.crt",
	}
}

// Effects implements Act.
func (a Resign) Effects(view.View) []Effect {
	return []Effect{WritesFile{Host: a.Host, Path: a.Path, Role: TLSFile}}
}

func (a Resign) traits() ActionTraits {
	return fileEditTraits(ActReissueCert, a.Host, nil)
}

// An expired CA cannot be rotated, because no member accepts a connection. It gets a new
// certificate for its key, which repairMember then installs.

// The phase and the action of rotateCerts -ca=renew.
const (
	RenewCAPhase view.CAPhase = "renew"
	RenewCAVerb  CAVerb       = "renew the CA's certificate"
)
