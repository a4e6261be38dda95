// Package choirv1 defines choir's wire protocol: the gRPC services and messages that nodes,
// operators and coordinators exchange, and the commands in the coordinators' replicated log. The
// code is generated from choir.proto. See proto/wire.md.
package choirv1

//go:generate go -C ../../../tools run ./protogen ../proto choir/v1/choir.proto
