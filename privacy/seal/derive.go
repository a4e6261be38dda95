package seal

import (
	"bytes"
	"fmt"
	"io"

	"choir.example/internal/usererr"

	"filippo.io/age"
)

// Deriving a key from a passphrase takes 256 MiB. These functions let a command do that for a node,
// which has a memory limit and need not learn the passphrase.

// NewStreamKey returns a random key for one stream between two processes.
func NewStreamKey() (Lock, Unlock, error) {
	//lint:ignore SA1019 stored keys and the protocol use X25519
	id, err := age.GenerateX25519Identity()
	if err != nil {
		return Lock{}, Unlock{}, err
	}
	return Lock{Recipients: []string{id.Recipient().String()}}, Unlock{Identities: id.String()}, nil
}

// maxStreamHeader is far above the size of a header that a passphrase can open.
const maxStreamHeader = 1 << 20

// DeriveUnlock reads the header of a stream, and returns an Unlock that opens only this stream and
// needs no key derivation. It also returns the whole stream. Its errors are those of OpenStream.
func DeriveUnlock(r io.Reader, unlock Unlock) (Unlock, io.Reader, error) {
	by, err := unlock.identities()
	if err != nil {
		return Unlock{}, nil, usererr.WithKind(fmt.Errorf("decrypt: %w", err), ErrBadIdentity)
	}
	var read bytes.Buffer
	header, err := age.ExtractHeader(io.TeeReader(io.LimitReader(r, maxStreamHeader), &read))
	if err != nil {
		return Unlock{}, nil, headerError(err)
	}
	key, err := age.DecryptHeader(header, by...)
	if err != nil {
		return Unlock{}, nil, headerError(err)
	}
	return Unlock{FileKey: key}, io.MultiReader(&read, r), nil
}
