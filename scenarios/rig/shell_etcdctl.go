package rig

import (
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host/ssh"
)

// presetFlags are the flags of etcdctl that replace each of the lab's preset variables.
var presetFlags = []struct{ variable, flags string }{
	{"ETCDCTL_ENDPOINTS", "--endpoints|--discovery-srv"},
	{"ETCDCTL_CACERT", "--cacert"},
	{"ETCDCTL_CERT", "--cert"},
	{"ETCDCTL_KEY", "--key"},
	{"ETCDCTL_USER", "--user"},
	{"ETCDCTL_PASSWORD", "--user|--password"},
}

// yieldToFlags returns shell code that unsets each preset for which etcdctl has a flag.
// etcdctl refuses a variable beside its flag, and still does if the script has set both.
func yieldToFlags(presets map[string]string) string {
	var b strings.Builder
	for _, p := range presetFlags {
		if value := presets[p.variable]; value != "" {
			fmt.Fprintf(&b, `[ "$%[1]s" != %[2]s ] || for arg; do case ${arg%%%%=*} in --) break;; %[3]s) unset %[1]s;; esac; done`+"\n", p.variable, ssh.Quote(value), p.flags)
		}
	}
	if value := presets["ETCDCTL_PASSWORD"]; value != "" { // the script's own ETCDCTL_USER may include a password
		fmt.Fprintf(&b, "case $ETCDCTL_PASSWORD/$ETCDCTL_USER in %s/*:*) unset ETCDCTL_PASSWORD; esac\n", ssh.Quote(value))
	}
	return b.String()
}
