package guard_test

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A testCA issues certificates for its own key, since SameCertificate does not look at keys.
type testCA struct {
	cert *x509.Certificate
	key  crypto.Signer
}

func newTestCA(t *testing.T, name string) testCA {
	key, err := certs.NewKey(rand.Reader, nil)
	require.NoError(t, err)
	model := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	return testCA{testCA{model, key}.sign(t, model), key}
}

func (ca testCA) sign(t *testing.T, model *x509.Certificate) *x509.Certificate {
	model.SerialNumber = big.NewInt(1)
	der, err := x509.CreateCertificate(rand.Reader, model, ca.cert, ca.key.Public(), ca.key)
	require.NoError(t, err)
	cert, err := certs.Parse(der)
	require.NoError(t, err)
	return cert
}

// A certSketch is three members with certificates from the CA in files/pki, and a renewal of the one on db1.
type certSketch struct {
	*fake.Sketch
	guard.CertReplacement
	t *testing.T
}

// issue returns a certificate that is valid between two days, counted from the observation.
func (s *certSketch) issue(ca testCA, from, to int, names ...string) *x509.Certificate {
	day := func(n int) time.Time { return s.Taken.AddDate(0, 0, n) }
	return ca.sign(s.t, &x509.Certificate{DNSNames: names, NotBefore: day(from), NotAfter: day(to)})
}

func (s *certSketch) put(name, file string, all ...*x509.Certificate) {
	s.On(name).Facts.Files[file] = host.File{Exists: true, Content: certs.Encode(all...)}
}

func (s *certSketch) install(ca testCA, names ...string) {
	for _, name := range names {
		s.put(name, config.ServerCertPath, s.issue(ca, -10, 10, name, "alias", "localhost"))
	}
}

func (s *certSketch) begin(own testCA) {
	s.Admin.CACert, s.Admin.Signer = certs.Encode(own.cert), certs.Encode(own.cert)
	for _, name := range []string{"db1", "db2", "db3"} {
		in := s.Installation(name)
		in.TLS, in.Cert, in.Key, in.CA = true, config.ServerCertPath, config.ServerKeyPath, config.CAPath
		in.PeerURL, in.ClientURL = "https://"+name+":2380", "https://"+name+":2379"
		s.ChangeMember(name, func(m *view.Member) { m.PeerURLs = []string{in.PeerURL} })
		s.On(name).Facts.Sums = map[string]string{in.Key: "sum"}
		s.put(name, in.CA, own.cert)
		s.install(own, name)
	}
	s.Pair = view.KeyPair{Host: "db1", Cert: config.ServerCertPath, Key: config.ServerKeyPath}
	s.New = s.issue(own, 0, 20, "db1")
}

func TestSameCertificate(t *testing.T) {
	t.Parallel()
	type change = func(*certSketch)
	own, other := newTestCA(t, "own"), newTestCA(t, "other")
	fromOther := func(names ...string) change { return func(s *certSketch) { s.install(other, names...) } }
	allFromOther := fromOther("db1", "db2", "db3")
	trustedOn := func(names ...string) change {
		return func(s *certSketch) {
			for _, name := range names {
				s.put(name, config.CAPath, own.cert, other.cert)
			}
		}
	}
	inPKI := func(s *certSketch) { s.Admin.CACert = certs.Encode(own.cert, other.cert) }
	plainPeers := func(s *certSketch) {
		s.Installation("db1").PeerURL = "http://db1:2380"
		s.ChangeMember("db1", func(m *view.Member) { m.PeerURLs = []string{"http://db1:2380"} })
	}
	setting := func(key, value string) change {
		return func(s *certSketch) { s.Installation("db1").Next.Values[key] = value }
	}
	peerPair := func(s *certSketch) {
		setting("peer-cert-file", "/peer.crt")(s)
		setting("peer-key-file", "/peer.key")(s)
	}
	asPeer := func(s *certSketch) { s.Pair.Role = view.PeerRole }
	asPeerClient := func(s *certSketch) { s.Pair.Role = view.PeerClientRole }
	asClient := func(s *certSketch) { s.IsClient = true }
	file := func(f host.File, names ...string) change {
		return func(s *certSketch) {
			for _, name := range names {
				s.On(name).Facts.Files[config.ServerCertPath] = f
			}
		}
	}
	missingOn := func(names ...string) change { return file(host.File{}, names...) }
	unreadable := file(host.File{Exists: true, Problem: "permission denied"}, "db1")
	unlisted := func(s *certSketch) { s.Unlist("db1") }
	byOther := func(from, to int) change { return func(s *certSketch) { s.New = s.issue(other, from, to, "db1") } }
	supplied := func(s *certSketch) { s.IsSupplied = true }
	purpose := func(p plan.CertPurpose) change { return func(s *certSketch) { s.Purpose = p } }
	renews, switches := purpose(plan.RenewsCerts), purpose(plan.SwitchesCA)
	external := func(s *certSketch) { s.Admin.External = true }
	rotating := func(s *certSketch) { inPKI(s); s.Admin.Rotation.Old = certs.Encode(other.cert) }
	expired := func(s *certSketch) { s.Taken = s.Taken.AddDate(0, 0, 11) }
	keyLost := func(s *certSketch) { s.On("db1").Facts.Sums = nil }
	clientOn := func(name, endpoint string) change {
		return func(s *certSketch) {
			s.On(name).Facts.Files[config.EnvPath] = host.File{Exists: true, Content: []byte("export ETCDCTL_ENDPOINTS=" + endpoint + "\n")}
		}
	}
	only := func(usage x509.ExtKeyUsage) change {
		return func(s *certSketch) {
			s.New = own.sign(s.t, &x509.Certificate{DNSNames: []string{"db1", "alias", "localhost"}, ExtKeyUsage: []x509.ExtKeyUsage{usage}})
		}
	}
	serverOnly, clientOnly := only(x509.ExtKeyUsageServerAuth), only(x509.ExtKeyUsageClientAuth)
	installed := func(s *certSketch) { s.put("db1", config.ServerCertPath, s.New) }
	const issuer, name, usage = "another CA", "lacks the name", "may not be used"

	for title, c := range map[string]struct {
		given []change
		found string
	}{
		"a renewal":                       {},
		"the present one cannot be read":  {[]change{unreadable}, "without root"},
		"it is what an earlier host left": {[]change{unreadable, unlisted}, ""},
		"another CA":                      {[]change{byOther(0, 20)}, issuer},
		"a rollback":                      {[]change{byOther(0, 20), purpose(plan.RestoresCerts)}, ""},

		"nobody trusts the present CA":         {[]change{fromOther("db1")}, ""},
		"files/pki trusts it":                  {[]change{fromOther("db1"), inPKI}, issuer},
		"most members trust it":                {[]change{fromOther("db1"), trustedOn("db2", "db3")}, issuer},
		"one member trusts it":                 {[]change{fromOther("db1"), trustedOn("db2")}, ""},
		"a host without a member has no say":   {[]change{fromOther("db1"), trustedOn("db2", "db3"), func(s *certSketch) { s.Unlist("db3") }}, ""},
		"nor has one without a CA file":        {[]change{fromOther("db1"), trustedOn("db1"), func(s *certSketch) { s.put("db2", config.CAPath); s.put("db3", config.CAPath) }}, issuer},
		"only clients verify it":               {[]change{allFromOther, plainPeers}, issuer},
		"peers get another certificate":        {[]change{allFromOther, peerPair}, issuer},
		"the other members have another CA":    {[]change{fromOther("db1"), plainPeers}, ""},
		"no other member has a certificate":    {[]change{fromOther("db1"), plainPeers, missingOn("db2", "db3")}, issuer},
		"peers reject that peer certificate":   {[]change{fromOther("db1"), asPeer}, ""},
		"peers reject that client certificate": {[]change{fromOther("db1"), asPeerClient}, ""},

		"supplied":                        {[]change{byOther(0, 20), supplied, renews}, ""},
		"supplied to another command":     {[]change{byOther(0, 20), supplied}, issuer},
		"supplied, and older":             {[]change{byOther(-20, 20), supplied, renews}, issuer},
		"backdated by an external CA":     {[]change{byOther(-20, 20), supplied, renews, external}, ""},
		"older, and from an external CA":  {[]change{byOther(-20, 5), supplied, renews, external}, issuer},
		"the sign phase":                  {[]change{allFromOther, rotating, switches}, ""},
		"that phase, and a third CA":      {[]change{allFromOther, inPKI, switches}, issuer},
		"that phase, and an external CA":  {[]change{allFromOther, rotating, switches, external}, issuer},
		"a working member in a rotation":  {[]change{allFromOther, rotating}, issuer},
		"an expired one in a rotation":    {[]change{allFromOther, rotating, expired}, ""},
		"one without a key in a rotation": {[]change{allFromOther, rotating, keyLost}, ""},
		"an expired one without rotation": {[]change{allFromOther, inPKI, expired}, issuer},

		"a first one":                          {[]change{missingOn("db1")}, ""},
		"the first of all":                     {[]change{missingOn("db1", "db2", "db3")}, ""},
		"a first one beside another CA":        {[]change{allFromOther, inPKI, missingOn("db1")}, issuer},
		"a first one from that CA":             {[]change{allFromOther, inPKI, missingOn("db1"), byOther(0, 20)}, ""},
		"a client's first one beside that CA":  {[]change{allFromOther, inPKI, missingOn("db1"), asClient}, ""},
		"a lost name that it listens on":       {[]change{setting("listen-client-urls", "https://alias:2379")}, name},
		"it listens there without TLS":         {[]change{setting("listen-client-urls", "http://alias:2379")}, ""},
		"a name that it never had":             {[]change{setting("listen-client-urls", "https://new:2379")}, ""},
		"a lost name for peers":                {[]change{setting("listen-peer-urls", "https://alias:2380")}, name},
		"another certificate has that name":    {[]change{setting("listen-peer-urls", "https://alias:2380"), peerPair}, ""},
		"a lost name that a client uses":       {[]change{clientOn("db2", "https://alias:2379")}, name},
		"localhost for a client on its host":   {[]change{clientOn("db1", "https://localhost:2379")}, name},
		"localhost for a client on other host": {[]change{clientOn("db2", "https://localhost:2379")}, ""},

		"a server that is no client":      {[]change{serverOnly, peerPair}, usage},
		"it never was one":                {[]change{serverOnly, installed}, ""},
		"a peer client that is no server": {[]change{clientOnly, asPeerClient}, ""},
		"a client that is no server":      {[]change{clientOnly, asClient}, usage},
	} {
		s := &certSketch{t: t}
		v := fake.NewSketch(func(sketch *fake.Sketch) {
			s.Sketch = sketch
			s.begin(own)
			for _, change := range c.given {
				change(s)
			}
		})
		t.Run(title, func(t *testing.T) {
			err := guard.SameCertificate(func(view.View) guard.CertReplacement { return s.CertReplacement }).Holds(v)
			if c.found == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, c.found)
		})
	}
}
