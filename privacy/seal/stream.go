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
	// ErrBadRecipient is wrapped by errors about the recipients of a stream.
	ErrBadRecipient = errors.New("not an age recipient")
	// ErrBadIdentity is wrapped by errors about the identities that should open a stream.
	ErrBadIdentity = errors.New("not an age identity")
)

// Lock says who can open a stream, such as a backup: the holders of age identities, or people who
// know a passphrase. Exactly one of the two is set.
type Lock struct {
	Recipients []string // age1…
	Passphrase string
	Work       int // for a passphrase: the binary logarithm of scrypt's rounds, for tests; 0 for 18
}

// Unlock opens what a Lock closed.
type Unlock struct {
	Identities string // the text of an age identity file: lines with AGE-SECRET-KEY-1…
	Passphrase string
}

// streamWorkFactor is the work factor of a stream's passphrase: 2^18 scrypt rounds, about a second
// for each guess.
const streamWorkFactor = 18

// SealStream returns a writer that encrypts to w with age, so that the age tool can read the result
// as well. Close ends the stream but does not close w. A stream without its end cannot be opened.
func SealStream(w io.Writer, lock Lock) (io.WriteCloser, error) {
	to, err := lock.recipients()
	if err != nil {
		return nil, usererr.WithKind(fmt.Errorf("seal: %w", err), ErrBadRecipient)
	}
	out, err := age.Encrypt(w, to...)
	if err != nil {
		return nil, fmt.Errorf("seal: %w", err)
	}
	return out, nil
}

func (l Lock) recipients() ([]age.Recipient, error) {
	if (len(l.Recipients) > 0) == (l.Passphrase != "") {
		return nil, errors.New("want either recipients or a passphrase")
	}
	if l.Passphrase != "" {
		to, err := age.NewScryptRecipient(l.Passphrase)
		if err != nil {
			return nil, err
		}
		to.SetWorkFactor(cmp.Or(l.Work, streamWorkFactor))
		return []age.Recipient{to}, nil
	}
	to, err := age.ParseRecipients(strings.NewReader(strings.Join(l.Recipients, "\n")))
	if err != nil {
		return nil, fmt.Errorf("recipients: %w", err)
	}
	return to, nil
}

// OpenStream returns a reader for what SealStream wrote. A wrong key gives ErrRecipient. Damage,
// including a missing end, gives ErrSealed, here or from Read; discard everything that was read
// before.
func OpenStream(r io.Reader, unlock Unlock) (io.Reader, error) {
	by, err := unlock.identities()
	if err != nil {
		return nil, usererr.WithKind(fmt.Errorf("open: %w", err), ErrBadIdentity)
	}
	plain, err := age.Decrypt(r, by...)
	if _, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		return nil, fmt.Errorf("open: %w", ErrRecipient)
	}
	if err != nil {
		return nil, fmt.Errorf("open: %w: %w", ErrSealed, err)
	}
	return sealedReader{plain}, nil
}

func (u Unlock) identities() ([]age.Identity, error) {
	if (u.Identities != "") == (u.Passphrase != "") {
		return nil, errors.New("want either identities or a passphrase")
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
	if err != nil { // the library's error may contain a line of the file, which is secret
		return nil, errors.New("the identity file holds something else than age identities")
	}
	return by, nil
}

// sealedReader wraps errors during decryption in ErrSealed.
type sealedReader struct{ r io.Reader }

func (s sealedReader) Read(b []byte) (int, error) {
	n, err := s.r.Read(b)
	if err != nil && !errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: %w", ErrSealed, err)
	}
	return n, err
}
