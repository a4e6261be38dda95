package seal

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"

	"choir.example/internal/leaf/canon"

	"filippo.io/age"
)

// After its header an age file has a nonce, and then chunks with a tag each. Only the last chunk
// may be short, and there is at least one (https://age-encryption.org/v1, "Payload").
const (
	ageNonce = 16
	ageChunk = 64 << 10
	ageTag   = 16
)

// WriteSealed is SealTo in pieces, for the size bytes that write writes. It writes the length of
// the result to w, as a varint, and then the result.
func WriteSealed(w io.Writer, recipients []string, size int64, write func(io.Writer) error) error {
	to, err := parseRecipients(recipients)
	if err != nil {
		return err
	}
	var head bytes.Buffer
	out := &counter{to: &head}
	plain, err := age.Encrypt(out, to...)
	if err != nil {
		return fmt.Errorf("seal: %w", err)
	}
	length := out.n + size + ageTag*max(1, (size+ageChunk-1)/ageChunk)
	if _, err := w.Write(append(binary.AppendUvarint(nil, uint64(length)), head.Bytes()...)); err != nil {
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
		return fmt.Errorf("seal: got other than the announced %d bytes", size)
	}
	return nil
}

// counter counts the bytes that it passes on.
type counter struct {
	to io.Writer
	n  int64
}

func (c *counter) Write(b []byte) (int, error) {
	n, err := c.to.Write(b)
	c.n += int64(n)
	return n, err
}

// Opened reads what was sealed to an epoch key, in pieces. Nothing that it returned may be trusted
// to be complete before Close has returned nil.
type Opened struct {
	Size   int64 // of the plain text
	plain  io.Reader
	opener *EpochKey
	err    error // the first, also io.EOF
}

// OpenPieces is OpenFrom in pieces, for size sealed bytes and the first of the keys that fits.
func OpenPieces(sealed io.Reader, size int64, keys ...*EpochKey) (*Opened, error) {
	in := bufio.NewReaderSize(io.LimitReader(sealed, size), int(min(size, maxHeader)))
	start, err := in.Peek(int(min(size, maxHeader)))
	if err != nil {
		return nil, fmt.Errorf("open: %w: %w", ErrSealed, err)
	}
	_, last, found := bytes.Cut(start, []byte("\n--- "))
	_, after, ended := bytes.Cut(last, []byte("\n"))
	if !found || !ended {
		return nil, fmt.Errorf("open: no age header in the first %d bytes: %w", maxHeader, ErrSealed)
	}
	chunks := size - int64(len(start)-len(after)) - ageNonce
	o := &Opened{Size: max(0, chunks-ageTag*((chunks+ageChunk+ageTag-1)/(ageChunk+ageTag)))}
	var by []age.Identity
	for _, k := range keys {
		by = append(by, noted{k, &o.opener})
	}
	o.plain, err = age.Decrypt(in, by...)
	if _, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		return nil, fmt.Errorf("open: %w", ErrRecipient)
	}
	if err != nil {
		return nil, fmt.Errorf("open: %w: %w", ErrSealed, err)
	}
	return o, nil
}

// noted is an identity that notes when it is tried. age stops at the one that fits.
type noted struct {
	key  *EpochKey
	last **EpochKey
}

func (n noted) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	*n.last = n.key
	return n.key.id.Unwrap(stanzas)
}

// Read implements io.Reader. Its errors wrap ErrSealed.
func (o *Opened) Read(b []byte) (n int, err error) {
	if o.err == nil {
		if n, o.err = o.plain.Read(b); o.err != nil && o.err != io.EOF {
			o.err = fmt.Errorf("open: %w: %w", ErrSealed, o.err)
		}
	}
	return n, o.err
}

// Close reads the rest, and returns an error if anything was damaged.
func (o *Opened) Close() error {
	_, err := io.Copy(io.Discard, o)
	return err
}

// UpdateReader reads the payload of an envelope in pieces.
type UpdateReader struct {
	Size    int64 // of the payload
	sealed  *Opened
	payload io.Reader
	hash    hash.Hash
	update  *SignedUpdate
}

// maxEnvelopeHead bounds the recipients and signatures that an UpdateReader holds.
const maxEnvelopeHead = 1 << 20

// OpenUpdate is DecryptUpdate in pieces, for an envelope of size bytes.
func OpenUpdate(envelope io.Reader, size int64, keys ...*EpochKey) (*UpdateReader, error) {
	o, err := OpenPieces(envelope, size, keys...)
	if err != nil {
		return nil, err
	}
	r := canon.NewStream(o, o.Size, maxEnvelopeHead)
	u, err := readEnvelopeHead(r)
	if n := r.Len(1); n < r.Left() {
		r.Fail("%d bytes left over", r.Left()-n)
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

// Finish reads the rest of the envelope. The result has no Payload, but its Digest.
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
