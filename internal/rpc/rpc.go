// Package rpc holds the gRPC settings and helpers that choir's servers and clients share.
// [ServerOptions] and [ClientOptions] set flow-control windows and buffers that suit the chunk
// size, so that models and updates transfer quickly. The package also provides structured errors in
// place of gRPC's text: [Reason] returns the reason that a coordinator gave, and [NoResponseError]
// describes a call that received no response.
package rpc

import (
	"time"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/keepalive"
)

// ChunkBytes is the number of bytes of an envelope or blob that one stream message carries.
const ChunkBytes = 256 << 10

const (
	streamWindow = 1 << 20 // per-stream flow-control window, equal to 4 * ChunkBytes
	connWindow   = 2 << 20
	// Per-connection buffer sizes. They are small because a connection may be idle for a long time,
	// and TLS returns at most 16 KiB per read.
	readBufferSize  = 32 << 10
	writeBufferSize = 128 << 10
)

// keepaliveParams lets a client detect a dead connection within a minute; TCP alone takes 15
// minutes. The client sends pings only during calls, so idle connections cost nothing. A
// coordinator disconnects clients that ping more often than every 30 seconds.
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

// ClientOptions returns the options for clients that transfer models or updates over a fast
// connection.
func ClientOptions() []grpc.DialOption {
	return append(EdgeClientOptions(), grpc.WithInitialWindowSize(streamWindow),
		grpc.WithInitialConnWindowSize(connWindow))
}

// EdgeClientOptions is like ClientOptions, for a connection that may be slow. Its flow-control
// windows start at 64 KiB and adapt to the bandwidth, so that responses do not queue behind a
// megabyte of download data.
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
