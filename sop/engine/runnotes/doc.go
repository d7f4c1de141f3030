// Package runnotes words what a run has to tell about a site, such as the data that it has set aside.
package runnotes
