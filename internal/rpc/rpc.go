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
	readBytes  = 32 << 10
	writeBytes = 128 << 10
)

// alive lets a client notice within a minute that the other end of a connection is gone; TCP alone
// needs a quarter of an hour. The client sends pings only during calls, so idle connections cost
// nothing. A coordinator disconnects clients that ping more often than every 30 seconds.
var alive = keepalive.ClientParameters{Time: 40 * time.Second, Timeout: 10 * time.Second}

// Server returns the options for every gRPC server.
func Server() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.InitialWindowSize(streamWindow), grpc.InitialConnWindowSize(connWindow),
		experimental.BufferPool(newBuffers()),
		grpc.ReadBufferSize(readBytes), grpc.WriteBufferSize(writeBytes),
		grpc.ForceServerCodecV2(newCodec()),
	}
}

// Client returns the options for clients that move models or updates over a fast line.
func Client() []grpc.DialOption {
	return append(EdgeClient(), grpc.WithInitialWindowSize(streamWindow),
		grpc.WithInitialConnWindowSize(connWindow))
}

// EdgeClient is Client for a line that may be slow. Its windows start at 64 KiB and follow the line,
// so that answers do not queue behind a megabyte of a download.
func EdgeClient() []grpc.DialOption {
	return []grpc.DialOption{
		experimental.WithBufferPool(newBuffers()),
		grpc.WithReadBufferSize(readBytes), grpc.WithWriteBufferSize(writeBytes),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(newCodec())), grpc.WithKeepaliveParams(alive),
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
