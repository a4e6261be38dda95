package rpc

import (
	"encoding/binary"
	"fmt"
	"io"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/encoding"
	// registers gRPC's default protobuf codec, which this package wraps
	_ "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// codec is a gRPC protobuf codec that makes fewer copies of model and update chunks than the
// default codec. The wire format is the same. A blob chunk is sent without copying, so the sender
// must not modify the slice afterwards. A received chunk is copied once.
//
// An upload chunk is copied before it is sent, because the node reuses its memory. gRPC may still
// read a chunk after the call has returned, even if the coordinator has acknowledged it.
type codec struct {
	encoding.CodecV2
	pool bufferPool
}

func newCodec() codec { return codec{encoding.GetCodecV2("proto"), newBufferPool()} }

// Copied wraps a BlobChunk whose data the sender will reuse. The codec copies the data into a
// pooled buffer before sending it.
type Copied struct{ *choirv1.BlobChunk }

// Marshal encodes a message. If the message carries a chunk of data, the chunk is encoded before
// the other fields.
func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	var field protowire.Number
	var chunk, rest []byte
	var err error
	borrowed, copied := v.(Copied)
	if copied {
		v = borrowed.BlobChunk
	}
	switch m := v.(type) {
	case *choirv1.UploadRequest:
		field, chunk, copied = 2, m.GetChunk(), true
	case *choirv1.BlobChunk:
		field, chunk = 1, m.GetData()
		rest, err = proto.Marshal(&choirv1.BlobChunk{Total: m.GetTotal(), Id: m.GetId(),
			Offset: m.GetOffset()})
	}
	if err != nil {
		return nil, fmt.Errorf("marshal chunk: %w", err)
	}
	if len(chunk) == 0 {
		return c.CodecV2.Marshal(v)
	}
	head := protowire.AppendVarint(protowire.AppendTag(nil, field, protowire.BytesType),
		uint64(len(chunk)))
	var body mem.Buffer = mem.SliceBuffer(chunk)
	if copied {
		body = mem.Copy(chunk, c.pool)
	}
	return mem.BufferSlice{mem.SliceBuffer(head), body, mem.SliceBuffer(rest)}, nil
}

// Unmarshal decodes a message. If its first field is a chunk, Unmarshal copies the chunk directly
// from the receive buffers, reusing the memory of v's existing chunk. All other messages, including
// malformed ones, go to gRPC's default codec.
func (c codec) Unmarshal(data mem.BufferSlice, v any) error {
	switch m := v.(type) {
	case *choirv1.UploadRequest:
		if chunk, rest := firstBytes(data, 2, m.GetChunk()); chunk != nil {
			m.Body = &choirv1.UploadRequest_Chunk{Chunk: chunk}
			return merge(m, rest)
		}
	case *choirv1.BlobChunk:
		if chunk, rest := firstBytes(data, 1, m.Data); chunk != nil {
			m.Reset()
			m.Data = chunk
			return merge(m, rest)
		}
	}
	return c.CodecV2.Unmarshal(data, v)
}

// merge decodes the remainder of a protobuf message (rest) into m. It keeps the fields that are
// already set in m, such as the data chunk that was decoded first.
func merge(m proto.Message, rest []byte) error {
	return proto.UnmarshalOptions{Merge: true}.Unmarshal(rest, m)
}

// firstBytes returns the value of a message's first field and the bytes that follow it. It returns
// nil if the first field is malformed or does not have the given field number. The value is stored
// in the buffer `room` if it fits there.
func firstBytes(data mem.BufferSlice, field protowire.Number, room []byte) (chunk, rest []byte) {
	r := data.Reader()
	defer r.Close()
	tag := protowire.AppendTag(nil, field, protowire.BytesType)
	for _, want := range tag {
		if b, err := r.ReadByte(); err != nil || b != want {
			return nil, nil
		}
	}
	size, err := binary.ReadUvarint(r)
	if err != nil || size > uint64(r.Remaining()) {
		return nil, nil
	}
	if room == nil || uint64(cap(room)) < size {
		room = make([]byte, size)
	}
	chunk, rest = room[:size], make([]byte, r.Remaining()-int(size))
	for _, part := range [][]byte{chunk, rest} {
		if _, err := io.ReadFull(r, part); err != nil {
			return nil, nil
		}
	}
	return chunk, rest
}
