package secagg

import (
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/sha256"
	"fmt"
	"slices"
)

// domain is the domain separation prefix of everything that this package hashes, signs or derives.
// It ensures that a signature or hash from this package is not valid in another protocol that uses
// the same node key.
const domain = "choir secagg 1 "

// digest hashes the concatenation of parts, with purpose as domain separation. The parts have no
// length prefixes, so each purpose must use an unambiguous layout.
func digest(purpose string, parts ...[]byte) (sum [32]byte) {
	h := sha256.New()
	h.Write([]byte(domain + purpose + "\x00"))
	for _, p := range parts {
		h.Write(p)
	}
	h.Sum(sum[:0])
	return sum
}

func statement(purpose string, context [32]byte, body []byte) []byte {
	return slices.Concat([]byte(domain+purpose+"\x00"), context[:], body)
}

// sign returns body followed by a signature that binds it to a purpose and a context.
func sign(key ed25519.PrivateKey, purpose string, context [32]byte, body []byte) []byte {
	return slices.Concat(body, ed25519.Sign(key, statement(purpose, context, body)))
}

// verify reports whether msg ends with a valid signature for the given key, purpose and context. It
// is the counterpart of the `sign` function.
func verify(key ed25519.PublicKey, purpose string, context [32]byte, msg []byte) bool {
	n := len(msg) - ed25519.SignatureSize
	return n >= 0 && len(key) == ed25519.PublicKeySize &&
		ed25519.Verify(key, statement(purpose, context, msg[:n]), msg[n:])
}

// derive derives a key with HKDF-SHA-256, bound to a purpose and to the given member indices.
func derive(secret []byte, salt [32]byte, size int, purpose string, members ...int) []byte {
	info := []byte(domain + purpose + "\x00")
	for _, m := range members {
		info = append(info, byte(m))
	}
	return must(hkdf.Key(sha256.New, secret, salt[:], string(info), size))
}

// maskKey derives an X25519 private key from a seed.
func maskKey(seed []byte) *ecdh.PrivateKey {
	return must(ecdh.X25519().NewPrivateKey(derive(seed, [32]byte{}, 32, "mask key")))
}

// sharedSecret returns the X25519 shared secret of key and public. It rejects low-order public
// keys, because they would make the secret predictable.
func sharedSecret(key *ecdh.PrivateKey, public [32]byte) ([]byte, error) {
	secret, err := key.ECDH(must(ecdh.X25519().NewPublicKey(public[:])))
	if err != nil {
		return nil, fmt.Errorf("invalid public key: %w", err)
	}
	return secret, nil
}

// must panics if err is not nil. It wraps calls that can fail only if an argument has the wrong
// size. All such sizes are constants of this package.
func must[T any](v T, err error) T {
	if err != nil {
		panic("secagg: " + err.Error())
	}
	return v
}
