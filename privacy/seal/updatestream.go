package seal

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"io"

	"choir.example/internal/encoding/canon"

	"filippo.io/age"
)

// WriteSealed is the streaming form of SealTo. The callback must write exactly size bytes of
// plaintext. WriteSealed writes the length of the ciphertext to w as a varint, followed by the
// ciphertext.
func WriteSealed(w io.Writer, recipients []string, size int64, write func(io.Writer) error) error {
	to, err := parseRecipients(recipients)
	if err != nil {
		return err
	}
	var head bytes.Buffer
	out := &countingWriter{to: &head}
	plain, err := age.Encrypt(out, to...)
	if err != nil {
		return fmt.Errorf("encrypt: %w", err)
	}
	length := out.n + size + ageTag*max(1, (size+ageChunk-1)/ageChunk)
	start := append(binary.AppendUvarint(nil, uint64(length)), head.Bytes()...)
	if _, err := w.Write(start); err != nil {
		return err
	}
	out.to = w
	if err := write(plain); err != nil {
		return err
	}
	if err := plain.Close(); err != nil {
		return err
	}
	if out.n != length {
		return fmt.Errorf("encrypt: the data does not have the announced size of %d bytes", size)
	}
	return nil
}

// countingWriter counts the bytes written to the underlying writer.
type countingWriter struct {
	to io.Writer
	n  int64
}

func (c *countingWriter) Write(b []byte) (int, error) {
	n, err := c.to.Write(b)
	c.n += int64(n)
	return n, err
}

// UpdateReader is a streaming reader for the payload of an envelope.
type UpdateReader struct {
	Size    int64 // length of the payload in bytes
	sealed  *Opened
	payload io.Reader
	hash    hash.Hash
	update  *SignedUpdate
}

// maxEnvelopeHead is the maximum size in bytes of the recipients and signatures that an
// UpdateReader buffers.
const maxEnvelopeHead = 1 << 20

// OpenUpdate is the streaming form of DecryptUpdate, for an envelope of size bytes.
func OpenUpdate(envelope io.Reader, size int64, keys ...*EpochKey) (*UpdateReader, error) {
	o, err := OpenPieces(envelope, size, keys...)
	if err != nil {
		return nil, err
	}
	r := canon.NewStream(o, o.Size, maxEnvelopeHead)
	u, err := readEnvelopeHead(r)
	if n := r.Len(1); n < r.Left() {
		r.Fail("%d unexpected trailing bytes", r.Left()-n)
	}
	if err == nil {
		err = r.Err()
	}
	if err != nil {
		if damage := o.Close(); damage != nil {
			return nil, damage
		}
		return nil, fmt.Errorf("open envelope: %w", err)
	}
	u.opener = o.opener.Recipient()
	h := UpdateHash()
	return &UpdateReader{int64(r.Left()), o, io.TeeReader(r, h), h, u}, nil
}

// Read implements io.Reader.
func (r *UpdateReader) Read(b []byte) (int, error) { return r.payload.Read(b) }

// Finish reads the rest of the envelope, and returns the update with Digest set and Payload nil.
func (r *UpdateReader) Finish() (*SignedUpdate, error) {
	_, err := io.Copy(io.Discard, r.payload)
	if damage := r.sealed.Close(); damage != nil {
		return nil, damage
	}
	if err != nil {
		return nil, fmt.Errorf("open envelope: %w", err)
	}
	r.update.Digest = [sha256.Size]byte(r.hash.Sum(nil))
	return r.update, nil
}
