// Package inference defines the gRPC API of the Open Inference Protocol, version 2, over which a
// node serves predictions in addition to HTTP. The protobuf package name and field numbers match
// the public protocol, so standard clients work with it. The code is generated from
// inference.proto.
//
// The types are not added to protobuf's global registries. A program can therefore link both
// package node and a KServe or Triton client, which registers the same names.
package inference

//go:generate go -C ../../tools run ./protogen -private ../proto inference/inference.proto
