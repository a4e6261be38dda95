package rpc

import (
	"encoding/binary"
	"fmt"
	"io"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/encoding"
	_ "google.golang.org/grpc/encoding/proto" // registers the codec that ours extends
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// codec is gRPC's codec for protobuf messages with fewer copies of the chunks of models and
// updates. The bytes on the wire are the same. It sends a blob's chunk out of the slice in which it
// is, so the sender must not change that slice afterwards. It copies a chunk once when it arrives.
//
// An upload's chunk is copied before it is sent, because the node reuses its memory. gRPC may still
// read a chunk after the call has ended, and a coordinator's acknowledgement proves nothing.
type codec struct {
	encoding.CodecV2
	pool bufferPool
}

func newCodec() codec { return codec{encoding.GetCodecV2("proto"), newBufferPool()} }

// Copied is a message whose sender reuses the chunk's memory. The copy makes no garbage.
type Copied struct{ *choirv1.BlobChunk }

// Marshal writes the chunk first, and the message's other fields after it.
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

// Unmarshal copies a chunk out of the buffers in which it arrived, if it is the first field of its
// message. gRPC's codec reads all other messages, also malformed ones. The chunk goes into the
// memory of the chunk that v has.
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

// merge adds the fields after the chunk to a message.
func merge(m proto.Message, rest []byte) error {
	return proto.UnmarshalOptions{Merge: true}.Unmarshal(rest, m)
}

// firstBytes returns the bytes of the given field and the rest of the message after it. It returns
// nil if the message does not begin with that field, or is malformed. The bytes go into room if
// they fit.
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
