package rotation

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// adminHostHasCA requires that files/pki contains the CA and its key.
func adminHostHasCA() plan.Safeguard {
	return plan.Check(safeguard.CAKey, func(v view.View) error {
		if !v.Admin.External {
			return nil
		}
		return &plan.Refusal{
			Found:  "the CA's key is not in files/pki, so certificates are signed externally",
			Needed: "the CA's key",
			Hint: advice.Say("rotate the CA by hand, in three phases. 1: append the new CA's certificate to "+
				"files/pki/ca/ca.crt, "+
				"to every member's ca.crt and to every client's CA file, then run %s. 2: ",
				advice.Restart()).
				Add("once every client has loaded that file, put certificates from the new CA into files/pki/etcd, "+
					"on the members and on the clients. 3: once all of them use those, "+
					"remove the old CA's certificate from all those files, then run %s", advice.Restart()),
		}
	})
}

// membersUseRotatedFiles requires that each member's configuration names the files that the rotation
// writes, for client and peer connections. The rotation would not edit any other files that a
// member uses.
func membersUseRotatedFiles() plan.Safeguard {
	return plan.Check(safeguard.NamedFiles, func(v view.View) error {
		l := v.LayoutOn(view.AnyHost)
		for _, m := range v.MembersByHost() {
			h := v.HostOf(m)
			file := v.LayoutOn(h).Conf
			if err := view.CheckReadableOn(v, h, file); err != nil {
				return err
			}
			hv := v.HostOrZero(h)
			if !hv.Facts.Files[file].Exists {
				// The host is unreachable (another safeguard checks that), or etcd is configured by options.
				continue
			}
			conf, err := view.InstallationOn(v, hv.Name).Configured()
			if err != nil {
				return &plan.Refusal{
					Host:   h,
					Found:  err.Error(),
					Needed: "a configuration that can be read",
					Hint:   advice.Say("correct " + file + " on this host"),
				}
			}
			peer := config.TLSFiles{CAFile: conf.CAFile, CertFile: conf.CertFile}
			if conf.PeerTLS != nil {
				peer = *conf.PeerTLS
			}
			for _, f := range []struct{ named, given, variable string }{
				{conf.CAFile, l.CA, "etcd_ca_file"}, {peer.CAFile, l.CA, "etcd_ca_file"},
				{conf.CertFile, l.Cert, "etcd_cert_file"}, {peer.CertFile, l.Cert, "etcd_cert_file"},
			} {
				if f.named != "" && f.named != f.given && !plan.IsManagedCert(v, h, f.named) {
					return &plan.Refusal{
						Host:   h,
						Found:  fmt.Sprintf("%s uses %s, but the rotation would change %s", file, f.named, f.given),
						Needed: "the same CA file and certificate for client and peer connections",
						Hint: advice.Say(fmt.Sprintf("if all members use that file for both, set %s: "+
							"%s in the inventory; "+
							"otherwise configure them to use %s", f.variable, f.named,
							f.given)).Add(", and run %s", advice.Restart()),
					}
				}
			}
		}
		return nil
	})
}

// otherClustersRanPhase requires that the other clusters that use the CA in files/pki have also run
// phase s.
func otherClustersRanPhase(s view.CAPhase) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.OtherClusters, func(v view.View) error {
		late := v.Admin.Behind[s]
		if len(late) == 0 {
			return nil
		}
		return &plan.Refusal{
			Found: fmt.Sprintf("%s uses the same CA, and %s has not been run for it from this admin host",
				strings.Join(late, ", "), RotateAuthority{Phase: s}),
			Needed: "every cluster that uses this CA in the same phase",
			Hint:   advice.Say("first: %s", advice.RotateCA(s).ForGroup(late[0])),
		}
	}))
}

// holdsCA requires that a file of trusted CAs is readable and contains the current signing CA.
// This confirms that the file belongs to this cluster.
func holdsCA(f plan.PEMFile) plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.TrustFile,
		Show: show.CertsIn(f.Path),
		Holds: func(v view.View) error {
			if h, ok := v.Host(f.Host); !ok || !h.Reachable() {
				return nil // another safeguard checks reachability
			}
			text, err := step.PEMContent(v, f)
			switch {
			case err != nil:
				return plan.Refusal{
					Host:   f.Host,
					Needed: "a readable file with the trusted CAs",
					Hint:   advice.Say("copy files/pki/ca/ca.crt to that path"),
				}.For(err)
			case v.Admin.Signer != nil && !pki.HoldsCerts(text, v.Admin.Signer):
				return &plan.Refusal{
					Host: f.Host,
					Found: fmt.Sprintf("%s does not contain the signing CA, %s", f.Path,
						step.CAName(v.Admin.Signer)),
					Needed: "a client that trusts the members",
					Hint: advice.Say("check whether the file belongs to another cluster; if not, " +
						"copy files/pki/ca/ca.crt to that path"),
				}
			}
			return nil
		},
	}
}

// membersTrust requires that every member has loaded both CAs.
func membersTrust() plan.Safeguard {
	return plan.Check(safeguard.MembersTrust, func(v view.View) error {
		for _, m := range v.Members {
			h := v.HostOf(m)
			err := plan.All(step.TrustsBothCAs(plan.PEMFile{Host: h, Path: v.LayoutOn(h).CA}),
				step.TrustLoaded(h))(v)
			if err != nil {
				return plan.Refusal{
					Host:   h,
					Needed: "every member trusts both CAs",
					Hint:   advice.Say("first: %s", advice.RotateCA(view.Trust)),
				}.For(err)
			}
		}
		return nil
	})
}

// membersRenewed requires that no member presents a certificate from the old CA, now or after
// it loads the one on its disk.
func membersRenewed() plan.Safeguard {
	return plan.Safeguard{
		Name:      safeguard.MembersRenewed,
		WaitsUpTo: plan.Looking,
		Holds: func(v view.View) error {
			for _, m := range v.Members {
				h := v.HostOf(m)
				lacks := func(found string) error {
					return &plan.Refusal{
						Host:      h,
						Found:     found,
						Needed:    "certificates from the new CA on every member",
						Hint:      advice.Say("first: %s", advice.RotateCA(view.Sign)),
						Permanent: true,
					}
				}
				text, err := step.PEMContent(v, plan.PEMFile{Host: h, Path: v.LayoutOn(h).Cert})
				shown, _ := pki.Fingerprint(text)
				switch l := v.LookOf(m.ID); {
				case plan.IsHiddenError(err):
					return err
				case err != nil:
					return lacks(err.Error())
				case l.Answers() && l.Served == "": // it is restarting, or slow to respond
					return fmt.Errorf("the certificate that %s presents is not known yet", h)
				case l.Answers() && l.Served != shown:
					return lacks("the member presents a different certificate than the one on its disk")
				}
				for _, p := range v.ManagedPairs(h) {
					switch {
					case !pki.SignedBy(p.CertOnHost(v), v.Admin.Signer):
						return lacks(fmt.Sprintf("%s on this host is not signed by the CA %s", p.Cert,
							step.CAName(v.Admin.Signer)))
					case step.KeyIsInPKI(p, v) && !pki.SignedBy(p.StoredCert(v), v.Admin.Signer):
						return lacks(fmt.Sprintf("the certificate of %s in files/pki/etcd is not signed by "+
							"the CA %s", p.FileName(v), step.CAName(v.Admin.Signer)))
					}
				}
			}
			return nil
		},
	}
}

// clientsReachable requires that the client hosts can be observed. Each host can be waived
// separately.
func clientsReachable(v view.View) []plan.Safeguard {
	var all []plan.Safeguard
	for _, name := range plan.EndpointListHosts(v) {
		if plan.IsMemberHost(v, name) {
			continue
		}
		all = append(all, plan.Waivable(plan.Check(safeguard.ClientsReachable, func(v view.View) error {
			if h, ok := v.Host(name); !ok || !h.Reachable() {
				return &plan.Refusal{
					Host:   name,
					Found:  name + " cannot be reached: " + h.Problem,
					Needed: "SSH access to every host that has clients",
					Hint: advice.Say(view.AccessAdvice(h, "bring the host back") +
						", or add -waive=clients-reachable:" + name),
				}
			}
			// The plan has only placeholders for a client whose file is unreadable.
			for _, a := range plan.ClientTLSConfigs(v.HostOrZero(name)) {
				if why := view.CheckReadableOn(v, name, plan.RefreshPath(a)); why != nil {
					return why
				}
			}
			return nil
		})))
	}
	return all
}

// clientsTrust requires that the known clients trust both CAs and have loaded their CA files.
func clientsTrust(v view.View) []plan.Safeguard {
	var all []plan.Safeguard
	for _, c := range plan.KnownClients(v) {
		if c.CA == "" {
			continue
		}
		all = append(all, plan.Waivable(plan.Safeguard{
			Name: safeguard.ClientsTrust,
			Show: show.CertsIn(c.CA),
			Holds: func(v view.View) error {
				err := plan.All(step.TrustsBothCAs(plan.PEMFile{Host: c.Host, Path: c.CA}),
					step.ClientHasLoaded(c, c.CA))(v)
				return plan.Refusal{
					Host:   c.Host,
					Found:  " (configured in " + c.From + ")",
					Needed: "clients that trust both CAs",
					Hint:   advice.Say("first: %s", advice.RotateCA(view.Trust)),
				}.For(err)
			},
		}))
	}
	return all
}

// clientsRenewed requires that no known client presents a certificate from the old CA. A
// client whose CA file no longer contains that CA was handled earlier, and loads the file in a
// later step.
func clientsRenewed(v view.View) []plan.Safeguard {
	var all []plan.Safeguard
	for _, c := range plan.KnownClients(v) {
		if c.Cert == "" {
			continue
		}
		all = append(all, plan.Waivable(plan.Safeguard{
			Name: safeguard.ClientsRenewed,
			Show: show.OnHost("openssl x509 -in %s -noout -issuer", show.Word(c.Cert)),
			Holds: func(v view.View) error {
				read := step.ClientHasLoaded(c, c.CA, c.Cert)
				if c.CA != "" {
					read = plan.AnyOf(step.OtherCARemoved(plan.PEMFile{Host: c.Host, Path: c.CA}), read)
				}
				err := plan.All(notSignedByOldCA(plan.PEMFile{Host: c.Host, Path: c.Cert}), read)(v)
				return plan.Refusal{
					Host:   c.Host,
					Found:  " (configured in " + c.From + ")",
					Needed: "no client with a certificate from the old CA",
					Hint: advice.Say("reissue the certificate with the CA in files/pki/ca, or run: %s",
						advice.RotateCA(view.Sign).With(advice.FlagClients)),
				}.For(err)
			},
		}))
	}
	return all
}

// noUnknownClients requires that no unknown client is connected. The trusted CAs and the
// certificate of such a client cannot be checked.
func noUnknownClients(v view.View) plan.Safeguard {
	return procedure.UnknownClients(v, func(v view.View) error {
		if all := unknownClientAddresses(v); len(all) > 0 {
			return &plan.Refusal{
				Found:  strings.Join(all, "; ") + ", and etcdrill has no record of such a client",
				Needed: "a manual check of those clients",
				Hint: advice.Say("give those clients files/pki/ca/ca.crt and, before the old CA is retired, " +
					"certificates from the first CA in that file; then add -waive=unknown-clients"),
			}
		}
		return nil
	})
}

// unknownClientWarnings returns a warning for each address of unknown clients, before any phase depends on
// them.
func unknownClientWarnings(v view.View) (all []advice.Note) {
	for _, connection := range unknownClientAddresses(v) {
		all = append(all, advice.NewNote(connection).
			Advise(": give the clients there files/pki/ca/ca.crt before you run %s", advice.RotateCA(view.Sign)))
	}
	return all
}

// unknownClientAddresses describes the clients that are connected to members, and whose TLS files are not known.
func unknownClientAddresses(v view.View) []string {
	known := plan.KnownClients(v)
	return procedure.DescribeConnections(v, func(client step.ConnectedClient) bool {
		return slices.ContainsFunc(v.Hosts, func(h view.HostView) bool {
			hasFiles := plan.IsMemberHost(v, h.Name) ||
				slices.ContainsFunc(known, func(c plan.ClientTLS) bool { return c.Host == h.Name })
			if client.IsForeign() { // it may be the program of a file in etcd_client_files
				hasFiles = slices.ContainsFunc(h.FoundClients, func(c clients.Client) bool { return c.Kind == clients.Other })
			}
			return hasFiles && (h.Name == client.Address || slices.Contains(h.Facts.Addrs, client.Address))
		})
	})
}

// ownFilesPass requires that etcdrill's own CA file and certificate pass the check do, if they are
// not from files/pki.
func ownFilesPass(do func(a view.AdminView) string) plan.Safeguard {
	return plan.Check(safeguard.OwnFiles, func(v view.View) error {
		switch o := v.Admin.Own; {
		case o.Problem != "":
			return &plan.Refusal{
				Found:  o.Problem,
				Needed: "a client certificate for the members",
				Hint: advice.Say("correct ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY, " +
					"or etcd_client_cert and etcd_client_key in the inventory"),
			}
		default:
			if found := do(v.Admin); found != "" {
				return &plan.Refusal{
					Found:  found,
					Needed: "TLS files with which etcdrill can still connect afterwards",
					Hint: advice.Say("update the file, or stop specifying it: " +
						"etcdrill then issues its own certificate from files/pki"),
				}
			}
		}
		return nil
	})
}

func trustsBoth(a view.AdminView) string {
	if a.Own.CA == nil {
		return ""
	}
	for _, ca := range [][]byte{a.Signer, step.OtherCA(a)} {
		if ca != nil && !pki.HoldsCerts(a.Own.CA, ca) {
			return fmt.Sprintf("%s, which etcdrill uses to verify the members, does not contain the CA %s",
				a.Own.Files.CA, step.CAName(ca))
		}
	}
	return ""
}

func presentsNewCert(a view.AdminView) string {
	switch {
	case a.Own.CA != nil && !pki.HoldsCerts(a.Own.CA, a.Signer):
		return fmt.Sprintf("%s, which etcdrill uses to verify the members, does not contain the CA %s",
			a.Own.Files.CA, step.CAName(a.Signer))
	case a.Own.Cert != nil && signedByOldCA(a, a.Own.Cert):
		return fmt.Sprintf("%s, which etcdrill presents to the members, is signed by the CA %s",
			a.Own.Files.Cert, step.CAName(a.Rotation.Old))
	}
	return ""
}
