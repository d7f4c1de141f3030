package view

import (
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
)

// IsPigstySite reports whether the inventory numbers its members as Pigsty does, and the members have
// Pigsty's layout. Only then does advice name Pigsty's playbooks.
func (v View) IsPigstySite() bool {
	layout := v.LayoutOn(AnyHost)
	return v.Wanted.IsSet(varname.Seq) && layout.Conf == config.Pigsty().Conf && layout.Form == config.YAML
}

// OnPigstySite returns a text that is true only on a site of Pigsty, and "" elsewhere.
func (v View) OnPigstySite(text string) string {
	if v.IsPigstySite() {
		return text
	}
	return ""
}
