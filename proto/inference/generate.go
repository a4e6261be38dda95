// Package inference is the gRPC side of the Open Inference Protocol, version 2: what a node answers
// predictions with beside HTTP. Package and field numbers are the public protocol's, so that every
// client generated from that understands it. The Go files are generated from inference.proto; node
// answers it. They stay out of protobuf's global registries, so that a program can link node beside
// a client of KServe or Triton, which has the same names.
package inference

//go:generate go -C ../../tools run ./protogen -private ../proto inference/inference.proto
