// Package varname has the names of the inventory variables that checks and advice refer to.
// It only names them: package inventory declares and reads them.
package varname
