// Package memfile creates files that exist only in memory, and passes them to other processes. It
// works only on Linux.
package memfile
