// Package ownerid encodes the customer id that accompanies an erasure order. The order itself
// contains only a digest of the encoded bytes. A random salt prevents anyone from testing guessed
// ids against the digest, and the fixed size hides the length of the id.
package ownerid

import (
	"crypto/rand"
	"fmt"
	"strings"
	"unicode"
)

// An encoded id consists of the salt, one byte for the id's length, and the id padded with zeros.
const (
	saltSize    = 32
	maxIDLength = 255
	packedSize  = saltSize + 1 + maxIDLength
)

// Pack encodes an id with a new random salt. Its errors never contain the id.
func Pack(id string) ([]byte, error) {
	id = strings.TrimSpace(id)
	if err := check(id); err != nil {
		return nil, err
	}
	b := make([]byte, packedSize)
	rand.Read(b[:saltSize])
	b[saltSize] = byte(copy(b[saltSize+1:], id))
	return b, nil
}

// Unpack decodes an id that was encoded by Pack.
func Unpack(b []byte) (string, error) {
	if len(b) != packedSize {
		return "", fmt.Errorf("the encoded customer id has %d bytes; expected %d", len(b), packedSize)
	}
	id := strings.TrimSpace(string(b[saltSize+1:][:b[saltSize]]))
	return id, check(id)
}

func check(id string) error {
	if id == "" || len(id) > maxIDLength || strings.ContainsFunc(id, unicode.IsControl) {
		return fmt.Errorf("expected one customer id, as a single line of 1 to %d bytes", maxIDLength)
	}
	return nil
}
