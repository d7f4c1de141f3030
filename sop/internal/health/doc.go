// Package health classifies a View: why the cluster does not serve, what is wrong with each
// member, and whether a create or a restore was interrupted.
//
// Package observe uses the result to decide what else to read, and package diagnose to choose
// a remedy. This package reads only a View. It gives no advice, and knows no concrete procedure.
package health
