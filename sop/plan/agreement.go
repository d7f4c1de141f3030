package plan

import "slices"

// AgreeToPasswords makes a run change the passwords of some users only after a yes, or with the reviewed hash.
// An inventory does not show its age, and an old one has the passwords that were replaced because they had leaked.
func AgreeToPasswords(p *Plan, users []string) {
	p.passwords = slices.Concat(p.passwords, users)
}

// PasswordChanges describes the changes that AgreeToPasswords has added.
func (p Plan) PasswordChanges() (changes []string) {
	for _, user := range p.passwords {
		changes = append(changes, "the password of etcd's user "+user+" is replaced")
	}
	return changes
}
