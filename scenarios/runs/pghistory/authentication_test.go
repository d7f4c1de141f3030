package pghistory

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/sop/pki"
)

const rootPassword = "password-of-root"

func passwordOf(scope string) string { return "password-of-" + scope }

// prepareAuthentication gives each scope a user, as Pigsty 4 does, and ages the cluster.
func (s *site) prepareAuthentication(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	etcd, err := s.connectToEtcd(ctx)
	if err != nil {
		return fmt.Errorf("log in to etcd: %w", err)
	}
	defer etcd.Close()
	for _, scope := range []string{"shop", "other"} {
		if s.hostsOf(scope) == nil {
			continue
		}
		if err := addUser(ctx, etcd, scope); err != nil {
			return fmt.Errorf("add the etcd user %s: %w", scope, err)
		}
	}
	return age(ctx, etcd)
}

func (s *site) connectToEtcd(ctx context.Context) (*clientv3.Client, error) {
	tlsConfig, err := clientTLS(s.ca, s.lab.Info().Gateway.String())
	if err != nil {
		return nil, err
	}
	config := clientv3.Config{Context: ctx, Endpoints: s.endpoints()[:1], TLS: tlsConfig, Logger: zap.NewNop()}
	if s.auth == on {
		config.Username = "root"
		config.Password = rootPassword
	}
	return clientv3.New(config)
}

func clientTLS(ca *pki.CA, host string) (*tls.Config, error) {
	issued, err := ca.Issue(rand.Reader, time.Now(), pki.Leaf{Name: "dba", Host: host, Validity: time.Hour})
	if err != nil {
		return nil, err
	}
	certificate, err := tls.X509KeyPair(issued.CertPEM, issued.KeyPEM)
	authorities := x509.NewCertPool()
	authorities.AppendCertsFromPEM(ca.CertPEM)
	return &tls.Config{RootCAs: authorities, Certificates: []tls.Certificate{certificate}}, err
}

func addUser(ctx context.Context, etcd *clientv3.Client, scope string) error {
	if _, err := etcd.RoleAdd(ctx, scope); err != nil {
		return err
	}
	prefix := "/pg/" + scope + "/"
	readWrite := clientv3.PermissionType(clientv3.PermReadWrite)
	if _, err := etcd.RoleGrantPermission(ctx, scope, prefix, clientv3.GetPrefixRangeEnd(prefix), readWrite); err != nil {
		return err
	}
	if _, err := etcd.UserAdd(ctx, scope, passwordOf(scope)); err != nil {
		return err
	}
	_, err := etcd.UserGrantRole(ctx, scope, scope)
	return err
}

// age raises the raft index beyond what a new cluster reaches during a history. etcd's tokens
// contain that index, and a request with a token from the future hangs.
func age(ctx context.Context, etcd *clientv3.Client) error {
	const writers, writesOfEach = 50, 40
	return parallel.Each(make([]struct{}, writers), func(struct{}) error {
		for range writesOfEach {
			if _, err := etcd.Put(ctx, "/age", ""); err != nil {
				return fmt.Errorf("age the cluster: %w", err)
			}
		}
		return nil
	})
}
