package inventory

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"go.yaml.in/yaml/v3"
)

// ansible runs the user's own Ansible, and remembers what it printed. Its methods
// accept a nil receiver, which stands for an Ansible that must not be run.
type ansible struct {
	config      *Config
	askPassword func() (string, error)

	asked    bool
	password string // of the vault, where the user typed it
	results  map[[sha256.Size]byte]result
}

type result struct {
	out []byte
	err error
}

// ansibleTimeout bounds one run of Ansible.
const ansibleTimeout = 5 * time.Minute

var errNoAnsible = errors.New("no Ansible is installed")

const (
	installAnsible = "install ansible-core"
	vaultPassword  = "set ANSIBLE_VAULT_PASSWORD_FILE, or vault_password_file in ansible.cfg"
)

// A call is one run of an Ansible program.
type call struct {
	program string
	args    []string
	env     []string
	// files, where there are any, are written to a private directory, which is
	// Ansible's last inventory source.
	files map[string]any
	// state stands for the files that Ansible reads: a call is made again when
	// they have changed.
	state string
	vault bool // it may need the vault's password
}

func (a *ansible) run(ctx context.Context, c call) ([]byte, error) {
	if a == nil {
		return nil, errNoAnsible
	}
	files, err := json.Marshal(c.files)
	if err != nil {
		return nil, err
	}
	key := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %s %s", c.program, c.args, c.env, files, c.state))
	r, ok := a.results[key]
	if !ok {
		if r.out, r.err = a.execute(ctx, c); ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if a.results == nil {
			a.results = map[[sha256.Size]byte]result{}
		}
		a.results[key] = r
	}
	return r.out, r.err
}

func (a *ansible) execute(ctx context.Context, c call) ([]byte, error) {
	program, err := exec.LookPath(c.program)
	if err != nil {
		return nil, errNoAnsible
	}
	ctx, stop := context.WithTimeoutCause(ctx, ansibleTimeout, fmt.Errorf("%s did not finish within %s", c.program, ansibleTimeout))
	defer stop()
	cmd := exec.CommandContext(ctx, program, c.args...)
	if len(c.files) > 0 {
		dir, err := os.MkdirTemp("", "etcdrill-ansible-")
		if err != nil {
			return nil, err
		}
		defer os.RemoveAll(dir)
		for name, value := range c.files {
			content, _ := json.Marshal(value) // run has done it before
			path := filepath.Join(dir, name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, content, 0o600)); err != nil {
				return nil, err
			}
		}
		cmd.Args = append(cmd.Args, "-i", dir)
	}
	if c.vault && a.typedPassword() != "" {
		r, w, err := os.Pipe()
		if err != nil {
			return nil, err
		}
		defer r.Close()
		_, err = w.WriteString(a.password + "\n")
		if err := errors.Join(err, w.Close()); err != nil {
			return nil, err
		}
		cmd.ExtraFiles, cmd.Args = []*os.File{r}, append(cmd.Args, "--vault-password-file=/dev/fd/3")
	}
	// What Ansible prints may be secret: no log and no callback is to get it.
	for name, value := range a.config.env {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	cmd.Env = append(cmd.Environ(), "ANSIBLE_LOG_PATH="+os.DevNull, "ANSIBLE_LOAD_CALLBACK_PLUGINS=0", "ANSIBLE_DEBUG=0", "ANSIBLE_VERBOSITY=0",
		"ANSIBLE_NOCOLOR=1", "ANSIBLE_FORCE_COLOR=0", "ANSIBLE_NO_LOG=0", "ANSIBLE_ASK_VAULT_PASS=0", "ANSIBLE_ASK_PASS=0", "ANSIBLE_BECOME_ASK_PASS=0")
	if locale := strings.ToLower(cmp.Or(a.config.env["LC_ALL"], a.config.env["LC_CTYPE"], a.config.env["LANG"])); !strings.Contains(locale, "utf") {
		cmd.Env = append(cmd.Env, "LC_ALL=C.UTF-8") // Ansible refuses to run with another encoding
	}
	if a.config.Path != "" {
		cmd.Env = append(cmd.Env, "ANSIBLE_CONFIG="+a.config.Path)
	}
	cmd.Env = append(cmd.Env, c.env...)
	var out, said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &said
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // it must not prompt
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	if err := cmd.Run(); ctx.Err() != nil {
		return nil, context.Cause(ctx)
	} else if err != nil {
		return nil, fmt.Errorf("%s failed: %s", c.program, cmp.Or(complaint(out.String(), said.String()), err.Error()))
	}
	return out.Bytes(), nil
}

var taskMessage = regexp.MustCompile(`"msg": (".*")`)

// complaint gives Ansible's reason for failing, on one line.
func complaint(out, said string) string {
	if m := taskMessage.FindStringSubmatch(out); m != nil {
		_ = json.Unmarshal([]byte(m[1]), &said) // else standard error is the reason
	}
	said, _, _ = strings.Cut(said, "The offending line") // it quotes the file
	said, _, _ = strings.Cut(said, ". String: ")
	for _, preamble := range []string{"original message: ", "Error while resolving value for 'msg': "} {
		if _, cause, ok := strings.Cut(said, preamble); ok {
			said = cause
		}
	}
	words := []rune(strings.Join(strings.Fields(said), " "))
	if len(words) > 400 {
		return string(words[:400]) + "..."
	}
	return string(words)
}

// typedPassword asks for the vault's password where ask_vault_pass says so.
func (a *ansible) typedPassword() string {
	if !a.asked && a.askPassword != nil && a.config.asksVaultPassword() {
		a.asked = true
		a.password, _ = a.askPassword() // without one, what is encrypted is reported
	}
	return a.password
}

// cannotDecrypt says why nothing can be decrypted; nil where it can be tried.
func (a *ansible) cannotDecrypt() *unresolved {
	u := &unresolved{why: isVault, fix: vaultPassword, public: true}
	if a == nil {
		return &unresolved{why: isVault, public: true}
	}
	if _, err := exec.LookPath("ansible"); err != nil {
		u.why, u.fix = u.why+", and "+errNoAnsible.Error(), installAnsible+", and "+vaultPassword
	} else if a.config.hasVaultPassword() || a.typedPassword() != "" {
		return nil
	} else {
		u.why += ", and there is no vault password"
	}
	return u
}

var printedValues = regexp.MustCompile(`@etcdrill:([A-Za-z0-9+/=]*)@`)

var errNoResult = errors.New("ansible printed no result")

// evaluationTemplate prints one line of JSON for each item: its index and its value. Items are
// converted one by one, because since 2.19 an undefined variable spoils whatever contains it.
// Ansible's omit means "not set", so it becomes null, and is dropped from lists and mappings.
const evaluationTemplate = `{% set found = [] %}{% for item in etcdrill_items %}` +
	`{% set v = EXPRESSION %}{% if v is defined %}` +
	`{% set v = dict(v.items() | rejectattr(1, 'eq', omit)) if v is mapping` +
	` else v | reject('eq', omit) | list if v.append is defined` +
	` else none if v is eq omit else v %}` +
	`{% set _ = found.append([loop.index0, v] | to_json) %}{% endif %}{% endfor %}` +
	`@etcdrill:{{ found | join('%c' % 10) | b64encode }}@`

// evaluate has Ansible evaluate an expression for each item, and returns the values by the index
// of the item. An item that uses an undefined variable may have no value. It runs one debug task
// on the implicit localhost, which contacts no host.
func (a *ansible) evaluate(ctx context.Context, c call, expression string, items any) (map[int]*yaml.Node, error) {
	// The variables of all apply to localhost too, and may not be defined for it.
	local := map[string]any{"etcdrill_items": items}
	for _, name := range withAliases(append(connectionVariables(), "ansible_become_password", "ansible_password")) {
		local[name] = nil
	}
	maps.Copy(local, map[string]any{"ansible_connection": "local", "ansible_become": false, "ansible_become_method": "sudo", "ansible_host": "localhost", "ansible_ssh_host": "localhost"})
	c.files = maps.Collect(maps.All(c.files))
	c.files["host_vars/localhost.json"] = local
	// Before 2.14, Ansible reads only key=value after -a. The template has no double quotes.
	args := `msg="` + strings.Replace(evaluationTemplate, "EXPRESSION", expression, 1) + `"`
	c.program, c.args = "ansible", append([]string{"localhost", "-m", "ansible.builtin.debug", "-a", args}, c.args...)
	out, err := a.run(ctx, c)
	if err != nil {
		return nil, err
	}
	m := printedValues.FindSubmatch(out)
	if m == nil {
		return nil, errNoResult
	}
	content, err := base64.StdEncoding.DecodeString(string(m[1]))
	if err != nil {
		return nil, errNoResult
	}
	values := map[int]*yaml.Node{}
	for line := range bytes.Lines(content) {
		pair, err := jsonNodes(line)
		if err != nil || len(pair.Content) != 2 {
			return nil, errNoResult
		}
		values[int(readScalar(pair.Content[0]).int)] = pair.Content[1]
	}
	return values, nil
}

// plaintext is the content of a file, or why it is not known.
type plaintext struct {
	text []byte
	err  error
}

// decrypt gives the contents of files that are encrypted with Ansible Vault. They
// stay in memory.
func (a *ansible) decrypt(ctx context.Context, files map[string][]byte) map[string]plaintext {
	if len(files) == 0 {
		return nil
	}
	paths := slices.Sorted(maps.Keys(files))
	var texts map[int]*yaml.Node
	why := a.cannotDecrypt()
	if why == nil {
		var items []string
		state := sha256.New()
		for _, path := range paths {
			items = append(items, absolute(path))
			state.Write(files[path])
		}
		var err error
		texts, err = a.evaluate(ctx, call{state: fmt.Sprintf("%x", state.Sum(nil)), vault: true}, "query('file', item, rstrip=false, errors='ignore')", items)
		why = &unresolved{why: isVault + ", and the vault password does not decrypt it", fix: vaultPassword}
		if err != nil {
			why.why = isVault + ", and " + err.Error()
		}
	}
	plain := map[string]plaintext{}
	for i, path := range paths {
		plain[path] = plaintext{err: why}
		if texts[i] != nil && len(texts[i].Content) == 1 {
			plain[path] = plaintext{text: []byte(texts[i].Content[0].Value)}
		}
	}
	return plain
}

// readsINIInDirectories reports whether the installed Ansible reads *.ini in an
// inventory directory, which depends on its version.
func (a *ansible) readsINIInDirectories(ctx context.Context) bool {
	out, _ := a.run(ctx, call{program: "ansible-config", args: []string{"dump"}}) // without Ansible, it does not
	for line := range strings.Lines(string(out)) {
		if strings.HasPrefix(line, "INVENTORY_IGNORE_EXTS") {
			return !strings.Contains(line, ".ini")
		}
	}
	return false
}
