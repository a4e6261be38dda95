// Package ownerid is the form in which a customer's id travels beside an erasure order. The order
// has only the digest of these bytes. Their salt keeps anybody from testing ids against it, and
// their fixed size hides the id's length.
package ownerid

import (
	"crypto/rand"
	"fmt"
	"strings"
	"unicode"
)

// The bytes are the salt, the id's length, and the id filled up with zeros.
const (
	saltSize    = 32
	maxIDLength = 255
	packedSize  = saltSize + 1 + maxIDLength
)

// Pack returns an id with a new salt. Its errors do not contain the id.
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

// Unpack returns the id in what Pack wrote.
func Unpack(b []byte) (string, error) {
	if len(b) != packedSize {
		return "", fmt.Errorf("the customer's id comes in %d bytes, want %d", len(b), packedSize)
	}
	id := strings.TrimSpace(string(b[saltSize+1:][:b[saltSize]]))
	return id, check(id)
}

func check(id string) error {
	if id == "" || len(id) > maxIDLength || strings.ContainsFunc(id, unicode.IsControl) {
		return fmt.Errorf("want one customer's id, as one line of 1 to %d bytes", maxIDLength)
	}
	return nil
}
