// Package largesite tests and measures the procedures on a fake site with many PostgreSQL clusters.
package largesite
