// Package recovery finds damage in a table, repairs it, and makes and restores backups.
//
//	scrub.go    reads everything slowly, to find damage early
//	repair.go   drops damaged blocks, and rewrites damaged values and indexes
//	rebuild.go  replaces a file with damaged pages by what can be salvaged from it
//	backup.go   writes the stream of one table; restore.go reads it
//	archive.go  holds the streams of several tables in one file
//
// It works through the methods of packages table and engine. The engine has the two parts that
// must know the stored bytes: reading damaged pages, and migrating an older layout at Open.
package recovery
