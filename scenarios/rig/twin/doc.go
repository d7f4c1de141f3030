// Package twin brings the hosts of a lab into the state that a capture describes.
//
// New prepares a capture for a lab, and lists what the lab will lack. Build then installs the
// members (install.go), forms a healthy cluster with the data, learners and alarms (form.go), and
// damages it (damage.go). It reaches the hosts only through host.Host, and writes only files
// that it renders itself from checked values.
package twin
