package seal

import (
	"bytes"
	"errors"
	"fmt"

	"choir.example/internal/platform/memory"

	"filippo.io/age"
)

// SealTo encrypts bytes to age recipients.
func SealTo(plain []byte, recipients []string) ([]byte, error) { return sealTo(recipients, plain) }

func parseRecipients(recipients []string) (to []age.Recipient, err error) {
	if len(recipients) == 0 {
		return nil, fmt.Errorf("seal: no recipients")
	}
	for _, text := range recipients {
		r, err := age.ParseX25519Recipient(text)
		if err != nil {
			return nil, fmt.Errorf("seal to %q: %w", text, err)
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
		return nil, fmt.Errorf("seal: %w", err)
	}
	for _, p := range parts {
		if _, err := w.Write(p); err != nil {
			return nil, fmt.Errorf("seal: %w", err)
		}
	}
	if err := w.Close(); err != nil {
		return nil, fmt.Errorf("seal: %w", err)
	}
	return out.Bytes(), nil
}

// maxHeader is the largest header that OpenFrom reads, in bytes: enough for more than a hundred
// X25519 recipients. Opening costs one X25519 operation for each recipient, so a file with a huge
// header would otherwise keep its reader busy for seconds.
const maxHeader = 16 << 10

// OpenFrom decrypts what was sealed to an epoch key. Errors wrap ErrRecipient if it is sealed only
// to others, and ErrSealed if it is damaged.
func OpenFrom(sealed []byte, key *EpochKey) ([]byte, error) {
	if !bytes.Contains(sealed[:min(len(sealed), maxHeader)], []byte("\n--- ")) {
		return nil, fmt.Errorf("open: no age header in the first %d bytes: %w", maxHeader, ErrSealed)
	}
	r, err := age.Decrypt(bytes.NewReader(sealed), key.id)
	if _, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		return nil, fmt.Errorf("open: %w", ErrRecipient)
	}
	if err != nil {
		return nil, fmt.Errorf("open: %w: %v", ErrSealed, err)
	}
	plain := bytes.NewBuffer(make([]byte, 0, len(sealed)+bytes.MinRead))
	if _, err := plain.ReadFrom(r); err != nil {
		return nil, fmt.Errorf("open: %w: %v", ErrSealed, err)
	}
	return plain.Bytes(), nil
}
