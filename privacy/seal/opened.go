package seal

import (
	"bytes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"filippo.io/age"
	"golang.org/x/crypto/chacha20poly1305"
)

// After its header an age file has a nonce, and then chunks with a tag each. Only the last chunk
// may be short, and it is empty only if it is the first (the age specification, "Payload").
const (
	ageNonce = 16
	ageChunk = 64 << 10
	ageTag   = chacha20poly1305.Overhead
)

// Opened reads what was sealed to an epoch key, in pieces. Package age opens the header. The chunks
// are opened here, because age's reader allocates each of them anew.
//
// Read returns only authentic bytes, but they are complete only if Close returns nil.
type Opened struct {
	Size   int64 // of the plain text
	opener *EpochKey

	sealed io.Reader
	left   int64 // sealed bytes that are not read yet
	aead   cipher.AEAD
	chunks uint64 // opened so far
	buffer []byte // for one chunk
	unread []byte // of its plain text
	err    error  // the first, also io.EOF
}

// OpenPieces is OpenFrom in pieces, for size sealed bytes and the first of the keys that fits. It
// never reads more than size bytes.
func OpenPieces(sealed io.Reader, size int64, keys ...*EpochKey) (*Opened, error) {
	start := make([]byte, min(max(size, 0), maxHeader))
	if _, err := io.ReadFull(sealed, start); err != nil {
		return nil, damaged(err)
	}
	_, last, found := bytes.Cut(start, []byte("\n--- "))
	_, after, ended := bytes.Cut(last, []byte("\n"))
	if !found || !ended {
		return nil, fmt.Errorf("open: no age header in the first %d bytes: %w", maxHeader, ErrSealed)
	}
	header := start[:len(start)-len(after)]
	o := &Opened{sealed: io.MultiReader(bytes.NewReader(after), sealed),
		left: size - int64(len(header)) - ageNonce}
	fileKey, err := o.openHeader(header, keys)
	if err != nil {
		return nil, err
	}
	if err := o.begin(fileKey); err != nil {
		return nil, damaged(err)
	}
	return o, nil
}

func damaged(err error) error { return fmt.Errorf("open: %w: %w", ErrSealed, err) }

// openHeader returns the file key.
func (o *Opened) openHeader(header []byte, keys []*EpochKey) ([]byte, error) {
	for _, o.opener = range keys {
		fileKey, err := age.DecryptHeader(header, o.opener.id)
		if _, other := errors.AsType[*age.NoIdentityMatchError](err); other {
			continue
		}
		if err != nil {
			return nil, damaged(err)
		}
		return fileKey, nil
	}
	return nil, fmt.Errorf("open: %w", ErrRecipient)
}

// begin reads the nonce, and derives the key of the chunks.
func (o *Opened) begin(fileKey []byte) error {
	const whole = ageChunk + ageTag
	if last := (o.left-1)%whole + 1; last < ageTag || last == ageTag && o.left > ageTag {
		return errors.New("its last chunk is cut off")
	}
	o.Size = o.left - ageTag*((o.left+whole-1)/whole)
	o.buffer = make([]byte, min(o.left, whole))
	nonce := o.buffer[:ageNonce]
	if _, err := io.ReadFull(o.sealed, nonce); err != nil {
		return err
	}
	key, err := hkdf.Key(sha256.New, fileKey, nonce, "payload", chacha20poly1305.KeySize)
	if err == nil {
		o.aead, err = chacha20poly1305.New(key)
	}
	return err
}

// Read implements io.Reader. Its errors wrap ErrSealed.
func (o *Opened) Read(b []byte) (int, error) {
	if len(o.unread) == 0 && o.err == nil && len(b) >= ageChunk {
		return len(o.next(b)), o.err
	}
	if len(o.unread) == 0 && o.err == nil {
		o.unread = o.next(o.buffer)
	}
	if len(o.unread) == 0 {
		return 0, o.err
	}
	n := copy(b, o.unread)
	o.unread = o.unread[n:]
	return n, nil
}

// next opens the next chunk into dst, which has room for it.
func (o *Opened) next(dst []byte) []byte {
	if o.left == 0 {
		o.err = io.EOF
		return nil
	}
	chunk := o.buffer[:min(o.left, int64(len(o.buffer)))]
	if _, err := io.ReadFull(o.sealed, chunk); err != nil {
		o.err = damaged(fmt.Errorf("read chunk %d: %v", o.chunks, err))
		return nil
	}
	var nonce [chacha20poly1305.NonceSize]byte // the chunk's number, and whether it is the last
	binary.BigEndian.PutUint64(nonce[3:], o.chunks)
	if o.left -= int64(len(chunk)); o.left == 0 {
		nonce[len(nonce)-1] = 1
	}
	plain, err := o.aead.Open(dst[:0], nonce[:], chunk, nil)
	if err != nil {
		o.err = damaged(fmt.Errorf("chunk %d is not authentic", o.chunks))
	}
	o.chunks++
	return plain
}

// Close reads the rest, and returns an error if anything was damaged.
func (o *Opened) Close() error {
	_, err := io.Copy(io.Discard, o)
	return err
}
