package seal

import (
	"bytes"
	"errors"
	"fmt"

	"choir.example/internal/platform/memory"

	"filippo.io/age"
)

// SealTo encrypts a plaintext with the age encryption format, so that any of the given recipients
// can decrypt it. Each recipient is an X25519 public key in age's text form.
func SealTo(plain []byte, recipients []string) ([]byte, error) { return sealTo(recipients, plain) }

func parseRecipients(recipients []string) (to []age.Recipient, err error) {
	if len(recipients) == 0 {
		return nil, fmt.Errorf("encrypt: no recipients")
	}
	for _, text := range recipients {
		//lint:ignore SA1019 stored keys and the protocol use X25519
		r, err := age.ParseX25519Recipient(text)
		if err != nil {
			return nil, fmt.Errorf("encrypt to %q: %w", text, err)
		}
		to = append(to, r)
	}
	return to, nil
}

func sealTo(recipients []string, parts ...[]byte) ([]byte, error) {
	to, err := parseRecipients(recipients)
	if err != nil {
		return nil, err
	}
	size := 200 * (len(recipients) + 1)
	for _, p := range parts {
		size += len(p) + len(p)/4096 + 64
	}
	out := bytes.NewBuffer(memory.Buffer(size))
	w, err := age.Encrypt(out, to...)
	if err != nil {
		return nil, fmt.Errorf("encrypt: %w", err)
	}
	for _, p := range parts {
		if _, err := w.Write(p); err != nil {
			return nil, fmt.Errorf("encrypt: %w", err)
		}
	}
	if err := w.Close(); err != nil {
		return nil, fmt.Errorf("encrypt: %w", err)
	}
	return out.Bytes(), nil
}

// maxHeader is the maximum size in bytes of an age header that OpenFrom accepts, enough for more
// than a hundred X25519 recipients. Decryption costs one X25519 operation per recipient, so a
// header with thousands of recipients could otherwise keep the reader busy for seconds.
const maxHeader = 16 << 10

// OpenFrom decrypts data that was encrypted to an epoch key. The error wraps ErrRecipient if key is
// not among the recipients, and ErrSealed if the data is damaged.
func OpenFrom(sealed []byte, key *EpochKey) ([]byte, error) {
	if !bytes.Contains(sealed[:min(len(sealed), maxHeader)], []byte("\n--- ")) {
		return nil, fmt.Errorf("decrypt: no age header in the first %d bytes: %w", maxHeader, ErrSealed)
	}
	r, err := age.Decrypt(bytes.NewReader(sealed), key.id)
	if _, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		return nil, fmt.Errorf("decrypt: %w", ErrRecipient)
	}
	if err != nil {
		return nil, fmt.Errorf("decrypt: %w: %v", ErrSealed, err)
	}
	plain := bytes.NewBuffer(make([]byte, 0, len(sealed)+bytes.MinRead))
	if _, err := plain.ReadFrom(r); err != nil {
		return nil, fmt.Errorf("decrypt: %w: %v", ErrSealed, err)
	}
	return plain.Bytes(), nil
}
