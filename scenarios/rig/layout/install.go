package layout

import (
	"context"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/sop/host"
)

// Install turns fresh hosts into the cluster, and returns when every member is ready. The
// hosts must have their names, the user etcd, and etcd's programs in /usr/bin. Without TLS,
// ca may be nil.
func (c *Cluster) Install(ctx context.Context, reach func(address string) host.Host, ca *Credential) error {
	certificates, err := c.certificates(ca)
	if err != nil {
		return fmt.Errorf("issue certificates: %w", err)
	}
	if err := parallel.Each(c.Hosts(), func(h Host) error {
		acts, err := c.setUp(ctx, reach(h.Address), h)
		if err == nil {
			_, err = host.DoAll(ctx, reach(h.Address), append(acts, certificates[h]...))
		}
		return err
	}); err != nil {
		return err
	}
	return parallel.Each(c.Members, func(h Host) error {
		_, err := host.DoAll(ctx, reach(h.Address), []host.Act{host.Systemctl{Verb: host.Enable, Unit: Unit}, host.Systemctl{Verb: host.Start, Unit: Unit}})
		return err
	})
}

// setUp returns the actions that give a host its programs, users and files.
func (c *Cluster) setUp(ctx context.Context, on host.Host, h Host) (acts []host.Act, err error) {
	var parts []string
	if slices.Contains(c.Members, h) {
		parts = []string{"package", "member"}
	} else if c.Packaged {
		parts = []string{"package"}
	}
	bare := len(parts) == 0 && !c.PreparedSpares
	if bare || c.User != "etcd" {
		if acts, err = RemoveUser(ctx, on); err != nil {
			return nil, err
		}
	}
	for _, name := range allPrograms {
		from, to := path.Join("/usr/bin", name), path.Join(c.BinDir, name)
		switch {
		case bare || !slices.Contains(c.Programs, name):
		case from == to:
			continue
		default:
			acts = append(acts, host.CopyProgram{From: from, Path: to})
		}
		// If a package has replaced the file, Docker's fuse-overlayfs shows that of the image after one removal.
		acts = append(acts, host.RemoveFile{Path: from}, host.RemoveFile{Path: from})
	}
	for _, part := range parts {
		files, err := c.files(part, h)
		if err != nil {
			return nil, err
		}
		acts = append(acts, files...)
	}
	return append(acts, host.Systemctl{Verb: host.DaemonReload}), nil
}

var etcdAccount = regexp.MustCompile(`(?m)^etcd:.*\n`)

// RemoveUser returns the actions that remove the user and the group etcd.
func RemoveUser(ctx context.Context, on host.Host) (acts []host.Act, err error) {
	facts, err := on.Look(ctx, host.Question{Files: []string{"/etc/passwd", "/etc/group", "/etc/shadow", "/etc/gshadow"}})
	for name, f := range facts.Files {
		if etcdAccount.Match(f.Content) {
			acts = append(acts, host.WriteFile{Path: name, Content: etcdAccount.ReplaceAll(f.Content, nil), Owner: f.Owner, Group: f.Group, Mode: f.Mode, Secret: true})
		}
	}
	return acts, err
}

// files returns the actions for a part of the template. There, a line "== PATH OWNER MODE"
// begins a file, or is a directory if the path ends with a slash.
func (c *Cluster) files(part string, h Host) (acts []host.Act, err error) {
	text, err := c.render(part, h)
	if err != nil {
		return nil, err
	}
	for _, section := range strings.Split("\n"+text, "\n== ")[1:] {
		heading, content, _ := strings.Cut(section, "\n")
		var name, owner string
		var mode fs.FileMode
		if _, err := fmt.Sscanf(heading, "%s %s %o", &name, &owner, &mode); err != nil {
			return nil, fmt.Errorf("template of %s: %q: %w", c.Name, heading, err)
		}
		if dir, ok := strings.CutSuffix(name, "/"); ok {
			acts = append(acts, host.MakeDir{Path: dir, Owner: owner, Group: owner, Mode: mode})
		} else {
			acts = append(acts, host.WriteFile{Path: name, Content: []byte(strings.TrimSpace(content) + "\n"), Owner: owner, Group: owner, Mode: mode})
		}
	}
	return acts, nil
}
