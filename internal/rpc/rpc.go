// Package rpc has the gRPC settings that servers and clients of choir share, so that models and
// updates move fast: the size of a chunk, and windows and buffers that fit it. It also tells
// callers why a call failed as a value instead of gRPC's text: the reason that a coordinator gave,
// or how far an unanswered call came.
package rpc

import (
	"time"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/keepalive"
)

// ChunkBytes is how much of an envelope or blob one message of a stream carries.
const ChunkBytes = 256 << 10

const (
	streamWindow = 1 << 20 // how far a sender may be ahead of the reader: four chunks
	connWindow   = 2 << 20
	// Buffers of a connection. They are small because it may be idle for long, and TLS returns at most
	// 16 KiB at a time.
	readBufferSize  = 32 << 10
	writeBufferSize = 128 << 10
)

// keepaliveParams lets a client notice within a minute that the other end of a connection is gone;
// TCP alone needs a quarter of an hour. The client sends pings only during calls, so idle
// connections cost nothing. A coordinator disconnects clients that ping more often than every 30
// seconds.
var keepaliveParams = keepalive.ClientParameters{Time: 40 * time.Second, Timeout: 10 * time.Second}

// ServerOptions returns the options for every gRPC server.
func ServerOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.InitialWindowSize(streamWindow), grpc.InitialConnWindowSize(connWindow),
		experimental.BufferPool(newBufferPool()),
		grpc.ReadBufferSize(readBufferSize), grpc.WriteBufferSize(writeBufferSize),
		grpc.ForceServerCodecV2(newCodec()),
	}
}

// ClientOptions returns the options for clients that move models or updates over a fast line.
func ClientOptions() []grpc.DialOption {
	return append(EdgeClientOptions(), grpc.WithInitialWindowSize(streamWindow),
		grpc.WithInitialConnWindowSize(connWindow))
}

// EdgeClientOptions is ClientOptions for a line that may be slow. Its windows start at 64 KiB and
// follow the line, so that answers do not queue behind a megabyte of a download.
func EdgeClientOptions() []grpc.DialOption {
	return []grpc.DialOption{
		experimental.WithBufferPool(newBufferPool()),
		grpc.WithReadBufferSize(readBufferSize), grpc.WithWriteBufferSize(writeBufferSize),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(newCodec())),
		grpc.WithKeepaliveParams(keepaliveParams),
	}
}

// KindName returns the name of a kind of round.
func KindName(k choirv1.RoundKind) string {
	switch k {
	case choirv1.RoundKind_ROUND_KIND_STATISTICS:
		return "statistics"
	case choirv1.RoundKind_ROUND_KIND_TRAIN:
		return "train"
	case choirv1.RoundKind_ROUND_KIND_EVALUATE:
		return "evaluate"
	}
	return "unknown"
}
