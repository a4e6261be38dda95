package seal

import (
	"bytes"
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

// Opened reads what was sealed to an epoch key, in pieces. Read returns only authentic bytes, but
// they are complete only if Close returns nil.
type Opened struct {
	Size   int64 // of the plain text
	opener *EpochKey
	plain  io.Reader
	left   int64 // plain bytes that are not read yet
	err    error // the first, also io.EOF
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
	o := &Opened{}
	fileKey, err := o.openHeader(header, keys)
	if err != nil {
		return nil, err
	}
	if o.Size, err = plainSize(size - int64(len(header)) - ageNonce); err != nil {
		return nil, damaged(err)
	}
	whole := io.MultiReader(bytes.NewReader(start), io.LimitReader(sealed, size-int64(len(start))))
	if o.plain, err = age.Decrypt(whole, age.NewInjectedFileKeyIdentity(fileKey)); err != nil {
		return nil, damaged(err)
	}
	o.left = o.Size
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

// plainSize returns the size of the plain text in so many bytes of chunks.
func plainSize(chunks int64) (int64, error) {
	const whole = ageChunk + ageTag
	if last := (chunks-1)%whole + 1; last < ageTag || last == ageTag && chunks > ageTag {
		return 0, errors.New("its last chunk is cut off")
	}
	return chunks - ageTag*((chunks+whole-1)/whole), nil
}

// Read implements io.Reader. Its errors wrap ErrSealed.
func (o *Opened) Read(b []byte) (n int, err error) {
	if o.err != nil {
		return 0, o.err
	}
	n, err = o.plain.Read(b)
	o.left -= int64(n)
	switch {
	case err == io.EOF && o.left > 0:
		o.err = damaged(fmt.Errorf("it ends %d bytes early", o.left))
	case err == io.EOF:
		o.err = io.EOF
	case err != nil: // with %w it could pass for an end of file
		o.err = damaged(fmt.Errorf("a chunk is missing or is not authentic: %v", err))
	}
	return n, o.err
}

// Close reads the rest, and returns an error if anything was damaged.
func (o *Opened) Close() error {
	_, err := io.Copy(io.Discard, o)
	return err
}
