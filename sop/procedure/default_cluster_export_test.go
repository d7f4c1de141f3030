package procedure

// VacateHost returns the steps that clear a new member's host of an unused default cluster.
var VacateHost = vacateHost
