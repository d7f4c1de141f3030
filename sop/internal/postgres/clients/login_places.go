package clients

import "github.com/etcdrill/etcdrill/sop/host"

// Releases of Patroni differ in which source of a login wins. So a login counts as changed only if no source has another.

// OtherLoginVariable returns a variable of a Patroni, in its process or its unit, that differs from a login. It returns ""
// if there is none. The file of a vip-manager has the lowest precedence in all releases, so Access shows its variables.
func (c Client) OtherLoginVariable(facts host.Facts, user, password string) string {
	if c.Kind != Patroni {
		return ""
	}
	for i, wanted := range []string{user, password} {
		name := storeVariable("etcd3", storeLogin[i])
		for _, env := range [][]string{c.process(facts).Env, c.Env(facts)} {
			if value := lastValue(env, name); value != "" && value != wanted {
				return name
			}
		}
	}
	return ""
}

// otherLoginSource is OtherLoginVariable, which also finds another file of a Patroni with another password.
func (c Client) otherLoginSource(facts host.Facts, user, password string) string {
	for _, file := range c.Files(facts) {
		settings := patroniSettings{}
		if c.Kind != Patroni || file == c.Path || settings.mergeFile(facts.Files[file].Content) != nil {
			continue
		}
		if value := settings["etcd3.password"]; value != "" && value != password {
			return file
		}
	}
	return c.OtherLoginVariable(facts, user, password)
}
