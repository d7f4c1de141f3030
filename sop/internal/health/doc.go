// Package health classifies a View: why the cluster does not serve, what is wrong with each
// member, whether a create or a restore was interrupted, and how Patroni's clusters are doing.
//
// Package observe uses the result to decide what else to read, and package diagnose to choose
// a remedy. This package reads only a View. It recommends no command, and knows no concrete procedure.
package health
