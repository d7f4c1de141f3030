package view

import (
	"crypto"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/clients"
	"github.com/etcdrill/etcdrill/sop/internal/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcdclient"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// UnresolvedValues returns InventoryFile.unresolved.
func UnresolvedValues(i InventoryFile) []string { return i.unresolved }

// SetUnresolvedValues sets InventoryFile.unresolved.
func SetUnresolvedValues(i *InventoryFile, to []string) { i.unresolved = to }

// LoadedInventory returns InventoryFile.loaded.
func LoadedInventory(i InventoryFile) *ParsedInventory { return i.loaded }

// WithLoadedInventory returns i with InventoryFile.loaded set.
func WithLoadedInventory(i InventoryFile, to *ParsedInventory) InventoryFile {
	i.loaded = to
	return i
}

// GlimpseOfOthers returns Scope.ofOthers.
func GlimpseOfOthers(s Scope) *Glimpse { return s.ofOthers }

// SetGlimpseOfOthers sets Scope.ofOthers.
func SetGlimpseOfOthers(s *Scope, to *Glimpse) { s.ofOthers = to }

// ToolsOnSubjectsOnly returns Scope.subjectTools.
func ToolsOnSubjectsOnly(s Scope) bool { return s.subjectTools }

// SetToolsOnSubjectsOnly sets Scope.subjectTools.
func SetToolsOnSubjectsOnly(s *Scope, to bool) { s.subjectTools = to }

// LogHost returns Scope.logOn.
func LogHost(s Scope) string { return s.logOn }

// SetLogHost sets Scope.logOn.
func SetLogHost(s *Scope, to string) { s.logOn = to }

// ChosenSnapshot returns Scope.snapshot.
func ChosenSnapshot(s Scope) string { return s.snapshot }

// SetChosenSnapshot sets Scope.snapshot.
func SetChosenSnapshot(s *Scope, to string) { s.snapshot = to }

// RepeatCount returns Scope.repeats.
func RepeatCount(s Scope) int { return s.repeats }

// SetRepeatCount sets Scope.repeats.
func SetRepeatCount(s *Scope, to int) { s.repeats = to }

// PollsMembers returns Scope.pollsMembers.
func PollsMembers(s Scope) bool { return s.pollsMembers }

// SetPollsMembers sets Scope.pollsMembers.
func SetPollsMembers(s *Scope, to bool) { s.pollsMembers = to }

// ProbesLinks returns Scope.links.
func ProbesLinks(s Scope) bool { return s.links }

// WithProbesLinks returns s with Scope.links set.
func WithProbesLinks(s Scope, to bool) Scope {
	s.links = to
	return s
}

// AllowsSlowMembers returns Scope.slowMembers.
func AllowsSlowMembers(s Scope) bool { return s.slowMembers }

// WithAllowsSlowMembers returns s with Scope.slowMembers set.
func WithAllowsSlowMembers(s Scope, to bool) Scope {
	s.slowMembers = to
	return s
}

// FirstView returns View.first.
func FirstView(v View) *View { return v.first }

// SetFirstView sets View.first.
func SetFirstView(v *View, to *View) { v.first = to }

// HostIndex returns View.hostAt.
func HostIndex(v View) map[string]int { return v.hostAt }

// SetHostIndex sets View.hostAt.
func SetHostIndex(v *View, to map[string]int) { v.hostAt = to }

// Installations returns View.installations.
func Installations(v View) map[string]*member.Installation { return v.installations }

// SetInstallations sets View.installations.
func SetInstallations(v *View, to map[string]*member.Installation) { v.installations = to }

// ResolvedAddresses returns View.addresses.
func ResolvedAddresses(v View) map[string][]string { return v.addresses }

// SetResolvedAddresses sets View.addresses.
func SetResolvedAddresses(v *View, to map[string][]string) { v.addresses = to }

// LockCheck returns View.lockCheck.
func LockCheck(v View) func() error { return v.lockCheck }

// SetLockCheck sets View.lockCheck.
func SetLockCheck(v *View, to func() error) { v.lockCheck = to }

// MembersQueriedAt returns View.asked.
func MembersQueriedAt(v View) time.Time { return v.asked }

// SetMembersQueriedAt sets View.asked.
func SetMembersQueriedAt(v *View, to time.Time) { v.asked = to }

// ObservedAuth returns View.authMode.
func ObservedAuth(v View) AuthStatus { return v.authMode }

// ObservedAuthRef returns the address of View.authMode.
func ObservedAuthRef(v *View) *AuthStatus { return &v.authMode }

// SetObservedAuth sets View.authMode.
func SetObservedAuth(v *View, to AuthStatus) { v.authMode = to }

// PasswordProblem returns View.passwordProblem.
func PasswordProblem(v View) string { return v.passwordProblem }

// SetPasswordProblem sets View.passwordProblem.
func SetPasswordProblem(v *View, to string) { v.passwordProblem = to }

// WaivedSafeguards returns View.waived.
func WaivedSafeguards(v View) []string { return v.waived }

// SetWaivedSafeguards sets View.waived.
func SetWaivedSafeguards(v *View, to []string) { v.waived = to }

// WithWaivedSafeguards returns v with View.waived set.
func WithWaivedSafeguards(v View, to []string) View {
	v.waived = to
	return v
}

// AssumedSafeguards returns View.assumed.
func AssumedSafeguards(v View) []string { return v.assumed }

// SetAssumedSafeguards sets View.assumed.
func SetAssumedSafeguards(v *View, to []string) { v.assumed = to }

// Recovering returns View.recovering.
func Recovering(v View) bool { return v.recovering }

// WithRecovering returns v with View.recovering set.
func WithRecovering(v View, to bool) View {
	v.recovering = to
	return v
}

// WithRestoringRun returns v with View.restores set.
func WithRestoringRun(v View, to bool) View {
	v.restores = to
	return v
}

// PublicKeys returns View.publicKeys.
func PublicKeys(v View) map[string]crypto.PublicKey { return v.publicKeys }

// SetPublicKeys sets View.publicKeys.
func SetPublicKeys(v *View, to map[string]crypto.PublicKey) { v.publicKeys = to }

// BadDonors returns View.badDonors.
func BadDonors(v View) map[string]string { return v.badDonors }

// WithBadDonors returns v with View.badDonors set.
func WithBadDonors(v View, to map[string]string) View {
	v.badDonors = to
	return v
}

// Survey returns View.survey.
func Survey(v View) *CopySurvey { return v.survey }

// SetSurvey sets View.survey.
func SetSurvey(v *View, to *CopySurvey) { v.survey = to }

// WithSurvey returns v with View.survey set.
func WithSurvey(v View, to *CopySurvey) View {
	v.survey = to
	return v
}

// SlowHosts returns View.slow.
func SlowHosts(v View) []string { return v.slow }

// SetSlowHosts sets View.slow.
func SetSlowHosts(v *View, to []string) { v.slow = to }

// Examined returns View.examined.
func Examined(v View) bool { return v.examined }

// SetExamined sets View.examined.
func SetExamined(v *View, to bool) { v.examined = to }

// DisabledRules returns View.rulesOff.
func DisabledRules(v View) DataRuleSet { return v.rulesOff }

// WithDisabledRules returns v with View.rulesOff set.
func WithDisabledRules(v View, to DataRuleSet) View {
	v.rulesOff = to
	return v
}

// ReportedHealth returns Look.health.
func ReportedHealth(l Look) *etcdclient.Health { return l.health }

// SetReportedHealth sets Look.health.
func SetReportedHealth(l *Look, to *etcdclient.Health) { l.health = to }

// FoundInstallation returns HostView.found.
func FoundInstallation(h HostView) *Discovery { return h.found }

// SetFoundInstallation sets HostView.found.
func SetFoundInstallation(h *HostView, to *Discovery) { h.found = to }

// WithFoundInstallation returns h with HostView.found set.
func WithFoundInstallation(h HostView, to *Discovery) HostView {
	h.found = to
	return h
}

// FoundClients returns HostView.clients.
func FoundClients(h HostView) []clients.Client { return h.clients }

// SetFoundClients sets HostView.clients.
func SetFoundClients(h *HostView, to []clients.Client) { h.clients = to }

// LacksSudo returns HostView.lacksSudo.
func LacksSudo(h HostView) bool { return h.lacksSudo }

// SetLacksSudo sets HostView.lacksSudo.
func SetLacksSudo(h *HostView, to bool) { h.lacksSudo = to }

// SetLoggedIn sets HostView.loggedIn.
func SetLoggedIn(h *HostView, to bool) { h.loggedIn = to }

// LastQuestion returns HostView.asked.
func LastQuestion(h HostView) host.Question { return h.asked }

// LastQuestionRef returns the address of HostView.asked.
func LastQuestionRef(h *HostView) *host.Question { return &h.asked }

// SetLastQuestion sets HostView.asked.
func SetLastQuestion(h *HostView, to host.Question) { h.asked = to }

// PatroniClusterReadAt returns HostView.clusterAsked.
func PatroniClusterReadAt(h HostView) time.Time { return h.clusterAsked }

// SetPatroniClusterReadAt sets HostView.clusterAsked.
func SetPatroniClusterReadAt(h *HostView, to time.Time) { h.clusterAsked = to }

// PatroniLastLoop returns HostView.patroniLooped.
func PatroniLastLoop(h HostView) time.Time { return h.patroniLooped }

// SetPatroniLastLoop sets HostView.patroniLooped.
func SetPatroniLastLoop(h *HostView, to time.Time) { h.patroniLooped = to }

// PKIDir returns AdminView.pkiDir.
func PKIDir(a AdminView) pki.Dir { return a.pkiDir }

// SetPKIDir sets AdminView.pkiDir.
func SetPKIDir(a *AdminView, to pki.Dir) { a.pkiDir = to }

// RecordedCerts returns AdminView.certs.
func RecordedCerts(a AdminView) CertRecord { return a.certs }

// SetRecordedCerts sets AdminView.certs.
func SetRecordedCerts(a *AdminView, to CertRecord) { a.certs = to }

// LastSeenCopy returns AdminView.seen.
func LastSeenCopy(a AdminView) copies.Copy { return a.seen }

// SetLastSeenCopy sets AdminView.seen.
func SetLastSeenCopy(a *AdminView, to copies.Copy) { a.seen = to }

// DepartingHosts returns AdminView.departing.
func DepartingHosts(a AdminView) map[string]string { return a.departing }

// SetDepartingHosts sets AdminView.departing.
func SetDepartingHosts(a *AdminView, to map[string]string) { a.departing = to }

// ActiveRun returns AdminView.activeRun.
func ActiveRun(a AdminView) string { return a.activeRun }

// SetActiveRun sets AdminView.activeRun.
func SetActiveRun(a *AdminView, to string) { a.activeRun = to }

// SetRecordedClientHosts sets AdminView.clientHosts.
func SetRecordedClientHosts(a *AdminView, to []ClientHost) { a.clientHosts = to }

// OnlyPatroniEvidence returns AdminView.onlyPatroni.
func OnlyPatroniEvidence(a AdminView) string { return a.onlyPatroni }

// SetOnlyPatroniEvidence sets AdminView.onlyPatroni.
func SetOnlyPatroniEvidence(a *AdminView, to string) { a.onlyPatroni = to }

// AdminPassword returns AdminView.password.
func AdminPassword(a AdminView) string { return a.password }

// SetAdminPassword sets AdminView.password.
func SetAdminPassword(a *AdminView, to string) { a.password = to }

// RecordedLostAuth returns AdminView.lostAuth.
func RecordedLostAuth(a AdminView) *LostAuth { return a.lostAuth }

// SetRecordedLostAuth sets AdminView.lostAuth.
func SetRecordedLostAuth(a *AdminView, to *LostAuth) { a.lostAuth = to }

// CanRestoreLocally returns AdminView.restores.
func CanRestoreLocally(a AdminView) bool { return a.restores }

// SetCanRestoreLocally sets AdminView.restores.
func SetCanRestoreLocally(a *AdminView, to bool) { a.restores = to }

// StateFreeBytes returns AdminView.stateFree.
func StateFreeBytes(a AdminView) int64 { return a.stateFree }

// SetStateFreeBytes sets AdminView.stateFree.
func SetStateFreeBytes(a *AdminView, to int64) { a.stateFree = to }

// ProgramSize returns Program.size.
func ProgramSize(p Program) int64 { return p.size }

// SetProgramSize sets Program.size.
func SetProgramSize(p *Program, to int64) { p.size = to }

// ProgramModified returns Program.modified.
func ProgramModified(p Program) time.Time { return p.modified }

// SetProgramModified sets Program.modified.
func SetProgramModified(p *Program, to time.Time) { p.modified = to }
