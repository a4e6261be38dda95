// Package choirv1 is the wire protocol: the messages between nodes, operators and coordinators, and
// the commands in the coordinators' log. Its Go files are generated from choir.proto. See
// docs/internals/wire.md.
package choirv1

//go:generate go -C ../../../tools run ./protogen ../proto choir/v1/choir.proto
