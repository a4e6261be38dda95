package seal

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"filippo.io/age"
	"golang.org/x/crypto/chacha20poly1305"
)

// Sizes in the age encryption format. After its header, an encrypted file has a nonce, followed by
// chunks that each have an authentication tag. Only the last chunk may be shorter than ageChunk. It
// may be empty only if it is the only chunk (see "Payload" in the age specification).
const (
	ageNonce = 16
	ageChunk = 64 << 10
	ageTag   = chacha20poly1305.Overhead
)

// Opened is a streaming reader for data that was encrypted to an epoch key. Read returns only
// authenticated bytes, but the data is known to be complete only if Close returns nil.
type Opened struct {
	Size   int64 // length of the plaintext in bytes
	opener *EpochKey
	plain  io.Reader
	left   int64 // plaintext bytes not read yet
	err    error // the first error, including io.EOF
}

// OpenPieces is the streaming form of OpenFrom. It returns a reader that decrypts a ciphertext of
// the given size, and never reads beyond that size. It tries the keys in order, and uses the first
// one to which the data was encrypted.
func OpenPieces(sealed io.Reader, size int64, keys ...*EpochKey) (*Opened, error) {
	start := make([]byte, min(max(size, 0), maxHeader))
	if _, err := io.ReadFull(sealed, start); err != nil {
		return nil, damaged(err)
	}
	_, last, found := bytes.Cut(start, []byte("\n--- "))
	_, after, ended := bytes.Cut(last, []byte("\n"))
	if !found || !ended {
		return nil, fmt.Errorf("decrypt: no age header in the first %d bytes: %w", maxHeader, ErrSealed)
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

func damaged(err error) error { return fmt.Errorf("decrypt: %w: %w", ErrSealed, err) }

// openHeader decrypts the age header with the first matching key, and returns the file key.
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
	return nil, fmt.Errorf("decrypt: %w", ErrRecipient)
}

// plainSize returns the length of the plaintext, given the total length of the encrypted chunks.
func plainSize(chunks int64) (int64, error) {
	const whole = ageChunk + ageTag
	if last := (chunks-1)%whole + 1; last < ageTag || last == ageTag && chunks > ageTag {
		return 0, errors.New("the last chunk is truncated")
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
		o.err = damaged(fmt.Errorf("the data ends %d bytes too early", o.left))
	case err == io.EOF:
		o.err = io.EOF
	// Format err with %v rather than wrapping it with %w. A caller could otherwise mistake the
	// error for the end of the file.
	case err != nil:
		o.err = damaged(fmt.Errorf("a chunk is missing or failed authentication: %v", err))
	}
	return n, o.err
}

// Close reads the remaining data, and returns an error if any of the data was damaged.
func (o *Opened) Close() error {
	_, err := io.Copy(io.Discard, o)
	return err
}
