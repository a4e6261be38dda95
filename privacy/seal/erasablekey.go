package seal

import (
	"fmt"
	"io"

	"golang.org/x/crypto/chacha20poly1305"
)

// NewKey returns a random key for data that may have to be erased: once the key is destroyed, the
// data cannot be opened, whatever copies exist. A key derived by Sub cannot be destroyed
// separately.
func (b *Box) NewKey() []byte {
	key := make([]byte, chacha20poly1305.KeySize)
	if _, err := io.ReadFull(b.rand, key); err != nil {
		panic(fmt.Sprintf("seal: no randomness: %v", err)) // the operating system's source does not fail
	}
	return key
}

// Under returns a box for a key from NewKey.
func (b *Box) Under(key []byte) (*Box, error) { return newBox(key, b.rand) }
