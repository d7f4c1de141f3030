package sop

import (
	"fmt"
	"slices"
)

// kubeadm runs etcd as a static pod. Other installations use the same data directory.
const (
	kubeadmManifest = "/etc/kubernetes/manifests/etcd.yaml"
	kubeadmDataDir  = "/var/lib/etcd"
	kubeletUnit     = "kubelet.service"
)

// notKubeadm checks that kubeadm does not manage etcd on any of the hosts involved. kubeadm
// creates, names and removes its members itself, and manages their certificates.
func notKubeadm() Safeguard {
	return Safeguard{Name: "no-kubeadm", Show: "ls " + kubeadmManifest,
		Holds: func(v View) error {
			refuse := func(name, found string) error {
				return &Refusal{Host: name, Found: "etcd on this host is managed by kubeadm: " + found, Needed: "an etcd that runs as a systemd service",
					Hint: "to add a member: kubeadm join --control-plane; to remove one, on its host: kubeadm reset; " +
						"to remove one that is down: etcdctl member remove ID. status and snapshot work with kubeadm"}
			}
			var hidden error
			for _, h := range v.Hosts {
				if !h.Reachable() || !v.concernsEtcd(h.Name) {
					continue
				}
				spec := v.Spec(h.Name)
				dir, unit := h.Facts.Dirs[spec.DataDir], h.Facts.Units[v.unit(h.Name)]
				switch kubelet := h.Facts.Units[kubeletUnit]; {
				case v.hiddenOn(h.Name, kubeadmManifest) != nil:
					hidden = v.hiddenOn(h.Name, kubeadmManifest)
				case h.Facts.Files[kubeadmManifest].Exists:
					return refuse(h.Name, kubeadmManifest+" exists")
				case spec.DataDir == kubeadmDataDir && kubelet.Load == "loaded" && dir.WAL && !unit.Runs() && !v.installation(h.Name).Own():
					return refuse(h.Name, fmt.Sprintf("%s exists, %s is not running, and %s contains member data", kubeletUnit, v.unit(h.Name), spec.DataDir))
				}
			}
			return hidden
		}}
}

// concernsEtcd reports whether a host has, had or will have a member.
func (v View) concernsEtcd(name string) bool {
	_, wanted := v.Wanted.Host(name)
	return wanted || v.comes(name) || slices.ContainsFunc(v.Members, func(m Member) bool { return v.HostOf(m) == name })
}
