package seal

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"choir.example/internal/usererr"

	"filippo.io/age"
)

var (
	// ErrBadRecipient is wrapped by the errors that SealStream returns for an invalid Lock.
	ErrBadRecipient = errors.New("not an age recipient")
	// ErrBadIdentity is wrapped by the errors that OpenStream returns for an invalid Unlock.
	ErrBadIdentity = errors.New("not an age identity")
)

// Lock specifies who can decrypt a stream, such as a backup: either the holders of certain private
// keys, or anyone who knows a passphrase. Set exactly one of Recipients and Passphrase.
type Lock struct {
	Recipients []string // public keys in the age encryption format (age1…)
	Passphrase string
	Work       int // scrypt work factor (log2 of N); 0 means 18, other values are for tests
}

// Unlock holds the secret that decrypts a stream. Set exactly one of its fields.
type Unlock struct {
	// Identities is the text of a private key file in the age encryption format. Each key is a line
	// that starts with AGE-SECRET-KEY-1.
	Identities string
	Passphrase string
	FileKey    []byte `json:",omitempty"` // the key of one stream; see DeriveUnlock
}

// streamWorkFactor is the scrypt work factor for a stream's passphrase. With N = 2^18, each guess
// takes about a second.
const streamWorkFactor = 18

// SealStream returns a writer that encrypts to w in the age format, so the age tool can also
// decrypt the result. Close finishes the stream but does not close w. A stream that was not closed
// fails to decrypt.
func SealStream(w io.Writer, lock Lock) (io.WriteCloser, error) {
	to, err := lock.recipients()
	if err != nil {
		return nil, usererr.WithKind(fmt.Errorf("encrypt: %w", err), ErrBadRecipient)
	}
	out, err := age.Encrypt(w, to...)
	if err != nil {
		return nil, fmt.Errorf("encrypt: %w", err)
	}
	return out, nil
}

func (l Lock) recipients() ([]age.Recipient, error) {
	if (len(l.Recipients) > 0) == (l.Passphrase != "") {
		return nil, errors.New("expected either recipients or a passphrase")
	}
	if l.Passphrase != "" {
		to, err := age.NewScryptRecipient(l.Passphrase)
		if err != nil {
			return nil, err
		}
		to.SetWorkFactor(cmp.Or(l.Work, streamWorkFactor))
		return []age.Recipient{to}, nil
	}
	//lint:ignore SA1019 stored keys and the protocol use X25519
	to, err := age.ParseRecipients(strings.NewReader(strings.Join(l.Recipients, "\n")))
	if err != nil {
		return nil, fmt.Errorf("recipients: %w", err)
	}
	return to, nil
}

// OpenStream returns a reader that decrypts a stream written by SealStream. If the key is wrong,
// the error wraps ErrRecipient. If the stream is damaged or truncated, OpenStream or a later Read
// returns an error that wraps ErrSealed; in that case, discard everything that was read.
func OpenStream(r io.Reader, unlock Unlock) (io.Reader, error) {
	by, err := unlock.identities()
	if err != nil {
		return nil, usererr.WithKind(fmt.Errorf("decrypt: %w", err), ErrBadIdentity)
	}
	plain, err := age.Decrypt(r, by...)
	if err != nil {
		return nil, headerError(err)
	}
	return sealedReader{plain}, nil
}

func headerError(err error) error {
	if _, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		return fmt.Errorf("decrypt: %w", ErrRecipient)
	}
	return damaged(err)
}

func (u Unlock) identities() ([]age.Identity, error) {
	if u.FileKey != nil {
		return []age.Identity{age.NewInjectedFileKeyIdentity(u.FileKey)}, nil
	}
	if (u.Identities != "") == (u.Passphrase != "") {
		return nil, errors.New("expected either identities or a passphrase")
	}
	if u.Passphrase != "" {
		id, err := age.NewScryptIdentity(u.Passphrase)
		if err != nil {
			return nil, err
		}
		id.SetMaxWorkFactor(streamWorkFactor)
		return []age.Identity{id}, nil
	}
	by, err := age.ParseIdentities(bytes.NewReader([]byte(u.Identities)))
	if err != nil { // discard the library's error: it may quote a line of the secret file
		return nil, errors.New("the identity file contains something other than age identities")
	}
	return by, nil
}

// sealedReader wraps decryption errors in ErrSealed.
type sealedReader struct{ r io.Reader }

func (s sealedReader) Read(b []byte) (int, error) {
	n, err := s.r.Read(b)
	if err != nil && !errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: %w", ErrSealed, err)
	}
	return n, err
}
