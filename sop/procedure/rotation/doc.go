// Package rotation has the procedure rotateCerts, for the members' certificates and for their CA.
package rotation
