package container

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/pem"
	"fmt"
	"strings"

	"golang.org/x/crypto/ssh"
)

// keyPair is an SSH key in its file formats.
type keyPair struct {
	private []byte // PEM, as OpenSSH writes it
	public  string // "ssh-ed25519 AAAA...", without comment
}

func newKey(comment string) (keyPair, error) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return keyPair{}, fmt.Errorf("generate an SSH key: %w", err)
	}
	block, err := ssh.MarshalPrivateKey(private, comment)
	if err != nil {
		return keyPair{}, fmt.Errorf("generate an SSH key: %w", err)
	}
	p, err := ssh.NewPublicKey(public)
	if err != nil {
		return keyPair{}, fmt.Errorf("generate an SSH key: %w", err)
	}
	return keyPair{pem.EncodeToMemory(block), strings.TrimSpace(string(ssh.MarshalAuthorizedKey(p)))}, nil
}

// keyExchange takes a fraction of the CPU time of sntrup761, which OpenSSH 9 prefers. A lab pays for both ends.
const keyExchange = "curve25519-sha256"

// commonArgs returns the lab's ssh options in the format of ansible_ssh_common_args. They
// select the lab's own keys and known hosts instead of the user's.
func (i Info) commonArgs() string {
	args := []string{
		"-o UserKnownHostsFile=" + i.KnownHosts,
		"-o GlobalKnownHostsFile=/dev/null",
		"-o StrictHostKeyChecking=yes",
		"-o IdentitiesOnly=yes",
		"-o KexAlgorithms=" + keyExchange,
	}
	if i.Gate != "" {
		args = append(args, fmt.Sprintf("-o ProxyCommand=\"ssh -F %s -W %%h:%%p gate\"", i.SSHConfig))
	}
	return strings.Join(args, " ")
}

// sshConfig returns an ssh configuration for manual use: ssh -F FILE ADDRESS.
func (i Info) sshConfig() string {
	var b strings.Builder
	if i.Gate != "" {
		host, port, _ := strings.Cut(i.Gate, " ")
		fmt.Fprintf(&b, "Host gate\n  HostName %s\n  Port %s\n  HostKeyAlias gate\n  User root\n\n", host, port)
		fmt.Fprintf(&b, "Host * !gate\n  ProxyCommand ssh -F %s -W %%h:%%p gate\n\n", i.SSHConfig)
	}
	fmt.Fprintf(&b, "Host *\n  User dba\n  IdentityFile %s\n  IdentitiesOnly yes\n  UserKnownHostsFile %s\n  GlobalKnownHostsFile /dev/null\n  StrictHostKeyChecking yes\n",
		i.Key, i.KnownHosts)
	b.WriteString("  KexAlgorithms " + keyExchange + "\n")
	return b.String()
}
