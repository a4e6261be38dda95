package blobs

import (
	"choir.example/internal/wire/rpc"
	choirv1 "choir.example/proto/choir/v1"
)

// Send streams a blob in chunks. The first chunk carries the id and the length.
func Send(id, body []byte, send func(*choirv1.BlobChunk) error) error {
	return SendFrom(id, body, 0, rpc.ChunkBytes, send)
}

// SendFrom is Send from an offset on, in chunks of a size.
func SendFrom(id, body []byte, offset uint64, size int, send func(*choirv1.BlobChunk) error) error {
	m := &choirv1.BlobChunk{Id: id, Total: uint64(len(body)), Offset: offset}
	for body = body[offset:]; ; {
		n := min(len(body), size)
		m.Data, body = body[:n], body[n:]
		if err := send(m); err != nil {
			return err
		}
		if len(body) == 0 {
			return nil
		}
		m = &choirv1.BlobChunk{}
	}
}

// Receive reads a blob stream to its end.
func Receive(recv func() (*choirv1.BlobChunk, error)) (body, id []byte, err error) {
	first, err := recv()
	if err != nil {
		return nil, nil, err
	}
	body, err = receiveRest(first, recv)
	return body, first.Id, err
}
