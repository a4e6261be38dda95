// Package live holds tests only: they build the choir binary, start it as real processes from the
// files in deploy/local, kill and break them as the world does, and look at what they print. They
// know the program as a stranger does, by its commands, files and documents; of the packages they
// use the reader of audit bundles alone.
package live
