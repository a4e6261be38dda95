package seal

import (
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"

	"golang.org/x/crypto/chacha20poly1305"
)

// ErrSealed is returned if encrypted data fails authentication, because it was modified, moved to
// another location, or encrypted with another key.
var ErrSealed = errors.New("the encrypted data failed its integrity check")

// Box encrypts and authenticates data at rest with one data key, using XChaCha20-Poly1305 with
// random nonces. It is safe for concurrent use.
type Box struct {
	key  []byte
	aead cipher.AEAD
	rand io.Reader
}

// Overhead is the number of bytes that Box.Seal adds to the plaintext.
const Overhead = chacha20poly1305.NonceSizeX + chacha20poly1305.Overhead

func newBox(key []byte, rand io.Reader) (*Box, error) {
	aead, err := chacha20poly1305.NewX(key)
	if err != nil {
		return nil, fmt.Errorf("create cipher: %w", err)
	}
	return &Box{key, aead, rand}, nil
}

// Sub derives a Box with a separate key for one purpose. Boxes for different purposes cannot
// decrypt each other's data.
func (b *Box) Sub(purpose string) *Box {
	key, err := hkdf.Key(sha256.New, b.key, nil, "choir/box/v1/"+purpose, chacha20poly1305.KeySize)
	if err != nil {
		panic(err) // unreachable: the key length is a constant that HKDF supports
	}
	sub, err := newBox(key, b.rand)
	if err != nil {
		panic(err) // unreachable: the key has the right length
	}
	return sub
}

// Seal encrypts plain and returns the nonce followed by the ciphertext. aad is authenticated data
// that identifies where the result is stored; Open must be given the same aad.
func (b *Box) Seal(aad, plain []byte) []byte {
	return b.AppendSeal(make([]byte, 0, len(plain)+Overhead), aad, plain)
}

// AppendSeal is like Seal but appends the result to dst, which is useful for data that is encrypted
// in chunks. dst must not overlap plain.
func (b *Box) AppendSeal(dst, aad, plain []byte) []byte {
	dst = slices.Grow(dst, len(plain)+Overhead)
	nonce := dst[len(dst) : len(dst)+chacha20poly1305.NonceSizeX]
	if _, err := io.ReadFull(b.rand, nonce); err != nil {
		panic(fmt.Sprintf("seal: read random bytes: %v",
			err)) // the operating system's random source never fails
	}
	return b.aead.Seal(dst[:len(dst)+len(nonce)], nonce, plain, aad)
}

// Open decrypts the result of Seal. It returns ErrSealed if authentication fails.
func (b *Box) Open(aad, sealed []byte) ([]byte, error) { return b.AppendOpen(nil, aad, sealed) }

// OpenInPlace is like Open but allocates no buffer: the plaintext overwrites the ciphertext.
func (b *Box) OpenInPlace(aad, sealed []byte) ([]byte, error) {
	if len(sealed) < Overhead {
		return nil, ErrSealed
	}
	body := sealed[chacha20poly1305.NonceSizeX:]
	plain, err := b.aead.Open(body[:0], sealed[:chacha20poly1305.NonceSizeX], body, aad)
	if err != nil {
		return nil, ErrSealed
	}
	return plain, nil
}

// AppendOpen is like Open but appends the plaintext to dst, which must not overlap the ciphertext.
// On error it returns a nil slice.
func (b *Box) AppendOpen(dst, aad, sealed []byte) ([]byte, error) {
	if len(sealed) < Overhead {
		return nil, ErrSealed
	}
	nonce := sealed[:chacha20poly1305.NonceSizeX]
	plain, err := b.aead.Open(dst, nonce, sealed[len(nonce):], aad)
	if err != nil {
		return nil, ErrSealed
	}
	return plain, nil
}
