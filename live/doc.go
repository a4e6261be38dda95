// Package live contains end-to-end tests only. They build the choir binary, run it as real
// processes configured from deploy/local, inject crashes and other failures, and check the output.
// The tests treat choir as a black box and use only its commands, files and documentation, apart
// from the package that reads audit bundles.
package live
