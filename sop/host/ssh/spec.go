package ssh

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A Spec is how to reach a host and whom to be there.
type Spec struct {
	Name string // in the inventory
	// Local is set where the host is the machine that this runs on: the same
	// scripts, without ssh.
	Local bool

	Addr string   // what ssh is to connect to; an alias of ~/.ssh/config will do
	User string   // empty leaves it to ssh
	Port int      // 0 leaves it to ssh
	Key  string   // path of a private key; empty leaves it to ssh
	Args []string // more options of ssh, after ours, which win

	Become bool   // become BecomeUser by sudo where the user is not root
	As     string // whom to become; empty is root
	// Password is given to sudo on its standard input if it prompts for one; never to
	// be printed.
	Password string
	// Method is a become method other than sudo. None is supported, so such a host
	// can only be used as the user who logs in.
	Method string
}

// SpecOf reads the ansible_* variables of a host. They mean what they mean to
// Ansible, but for two: an SSH password is never used, and host keys are strict
// whatever stands there.
func SpecOf(h inventory.Host) (Spec, error) {
	s := Spec{Name: h.Name, Addr: h.Addr, User: h.SSHUser, Port: h.SSHPort, Key: h.SSHKey, Become: h.Become,
		Password: strings.TrimRight(h.BecomePassword, "\r\n")} // echo adds a line break to what is encrypted
	if len(h.Unresolved) > 0 { // a default could lead to another machine
		return Spec{}, fmt.Errorf("host %s was not contacted: %s", h.Name, strings.Join(h.Unresolved, "; "))
	}
	if strings.ContainsAny(s.Password, "\r\n") {
		return Spec{}, fmt.Errorf("host %s: ansible_become_password has a line break, which sudo cannot read", h.Name)
	}
	if method, _ := h.Vars["ansible_become_method"].(string); strings.TrimPrefix(method, "ansible.builtin.") != "sudo" {
		s.Method = method
	}
	if h.BecomeUser != "root" {
		s.As = h.BecomeUser
	}
	if s.Addr == "" {
		s.Addr = h.Name
	}
	switch h.Connection {
	case "local":
		s.Local = true
	case "ssh", "":
	default:
		return Spec{}, fmt.Errorf("host %s: ansible_connection %q: only ssh and local are supported", h.Name, h.Connection)
	}
	for _, v := range []struct{ name, value string }{{"address", s.Addr}, {"ansible_user", s.User}, {"ansible_ssh_private_key_file", s.Key}, {"ansible_become_user", s.As}} {
		if strings.HasPrefix(v.value, "-") || strings.ContainsFunc(v.value, unicode.IsControl) {
			return Spec{}, fmt.Errorf("host %s: %s %q: ssh would read it as an option", h.Name, v.name, v.value)
		}
	}
	for _, name := range []string{"ansible_ssh_args", "ansible_ssh_common_args", "ansible_ssh_extra_args"} {
		value, ok := h.Vars[name]
		if !ok || value == nil {
			continue
		}
		text, ok := value.(string)
		if !ok {
			return Spec{}, fmt.Errorf("host %s: %s is not text", h.Name, name)
		}
		words, err := Words(text)
		if err == nil {
			err = optionsOnly(words)
		}
		if err != nil {
			return Spec{}, fmt.Errorf("host %s: %s: %w", h.Name, name, err)
		}
		s.Args = append(s.Args, words...)
	}
	return s, nil
}

// optionsOnly refuses words that ssh would take for the host to go to or for a
// command, and options that would turn the connection into something else.
func optionsOnly(words []string) error {
	const (
		valued = "BbcDEeFIiJLlmOoPpQRSWw" // options of ssh that a value follows
		bare   = "46AaCfGgKkMNnqsTtVvXxYy"
		ours   = "EfGMNnOQSstVWwy" // what they say is decided here
	)
	for i := 0; i < len(words); i++ {
		w := words[i]
		if len(w) < 2 || w[0] != '-' {
			return fmt.Errorf("%q is not an option: ssh would read it as a host or a command", w)
		}
	letters:
		for j := 1; j < len(w); j++ {
			switch c := w[j]; {
			case strings.IndexByte(ours, c) >= 0:
				return fmt.Errorf("option -%c cannot be used on a connection that runs commands", c)
			case strings.IndexByte(valued, c) >= 0:
				if j+1 == len(w) {
					if i++; i == len(words) {
						return fmt.Errorf("option -%c has no value", c)
					}
				}
				break letters
			case strings.IndexByte(bare, c) < 0:
				return fmt.Errorf("option -%c is not known", c)
			}
		}
	}
	return nil
}

// target is how one would name the host to ssh, as words.
func (s Spec) target() []string {
	var words []string
	if s.User != "" {
		words = append(words, "-l", s.User)
	}
	if s.Port != 0 {
		words = append(words, "-p", strconv.Itoa(s.Port))
	}
	if s.Key != "" {
		words = append(words, "-i", s.Key)
	}
	return append(append(words, s.Args...), "--", s.Addr)
}
