// Package recovery detects and repairs damage in a table, and creates and restores backups. It is
// used by package store.
//
//	scrub.go    reads all data at a limited rate, to detect damage early
//	repair.go   drops damaged blocks, and rewrites damaged values and indexes
//	rebuild.go  replaces a file that has damaged pages with a salvaged copy
//	backup.go   writes the backup of one table; restore.go reads it
//	archive.go  combines the backups of several tables in one file
//
// It accesses data only through packages table and engine. Two related tasks depend on the file
// format and are therefore in package engine: reading damaged pages, and migrating an older format
// in Open.
package recovery
