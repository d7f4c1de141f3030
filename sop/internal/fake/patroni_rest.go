package fake

import (
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// KeyPassword is that of the key that RequireClientCert sets up.
const KeyPassword = "key-secret"

// RequireClientCert makes the REST API of a host's Patroni accept only the certificate in its section ctl.
func (m *Machine) RequireClientCert() {
	m.Replace(config.PatroniPath, "restapi:\n", `ctl:
  certfile: /pg/cert/ctl.crt
  keyfile: /pg/cert/ctl.key
  keyfile_password: `+KeyPassword+`
restapi:
  certfile: /pg/cert/api.pem
  verify_client: required
`)
	m.Patroni.ClientCert = host.HTTPCredentials{Cert: "/pg/cert/ctl.crt", Key: "/pg/cert/ctl.key", KeyPassword: KeyPassword}
}
