package keypair_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/keypair"
	"github.com/etcdrill/etcdrill/internal/testenv"
)

func TestLoadsTheKeysThatOpenSSLWrites(t *testing.T) {
	testenv.NeedPrograms(t, "openssl")
	dir := t.TempDir()
	openssl := func(args string) []byte {
		command := exec.Command("openssl", strings.Fields(args)...)
		command.Dir = dir
		out, err := command.Output()
		require.NoError(t, err, args)
		return out
	}
	cert := openssl("req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -subj /CN=api")
	for _, format := range []string{
		"pkcs8 -topk8",
		"pkcs8 -topk8 -v2 aes-128-cbc -v2prf hmacWithSHA1",
		"pkcs8 -topk8 -v2 des3",
		"ec -aes256",
	} {
		key := openssl(format + " -in key -passout pass:secret")
		_, err := keypair.Load(cert, key, "secret")
		require.NoError(t, err, format)
		_, err = keypair.Load(cert, append(cert, key...), "secret")
		require.NoError(t, err, "%s, in one file with the certificate", format)
		_, err = keypair.Load(cert, key, "wrong")
		require.ErrorIs(t, err, keypair.ErrPassword, format)
	}

	_, err := keypair.Load(cert, openssl("pkcs8 -topk8 -scrypt -in key -passout pass:secret"), "secret")
	require.ErrorIs(t, err, keypair.ErrCipher)

	plain, err := os.ReadFile(filepath.Join(dir, "key"))
	require.NoError(t, err)
	_, err = keypair.Load(cert, plain, "needless")
	require.NoError(t, err)
}
