package seal

import (
	"fmt"
	"io"

	"golang.org/x/crypto/chacha20poly1305"
)

// NewKey returns a random key for data that may have to be erased. Once the key is destroyed, no
// copy of the data can be decrypted. In contrast, a key derived with Sub cannot be destroyed
// separately from its parent.
func (b *Box) NewKey() []byte {
	key := make([]byte, chacha20poly1305.KeySize)
	if _, err := io.ReadFull(b.rand, key); err != nil {
		panic(fmt.Sprintf("seal: read random bytes: %v",
			err)) // the operating system's random source never fails
	}
	return key
}

// Under returns a Box that uses a key from NewKey.
func (b *Box) Under(key []byte) (*Box, error) { return newBox(key, b.rand) }
