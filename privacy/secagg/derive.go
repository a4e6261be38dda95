package secagg

import (
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/sha256"
	"fmt"
	"slices"
)

// domain starts everything that is hashed, signed or derived, so that nothing made here is valid
// for another use of a node's key.
const domain = "choir secagg 1 "

// digest hashes parts for a purpose. The purpose fixes where one part ends and the next begins.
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

// verify reports whether sign made msg.
func verify(key ed25519.PublicKey, purpose string, context [32]byte, msg []byte) bool {
	n := len(msg) - ed25519.SignatureSize
	return n >= 0 && len(key) == ed25519.PublicKeySize &&
		ed25519.Verify(key, statement(purpose, context, msg[:n]), msg[n:])
}

// derive is HKDF-SHA-256 for a purpose and some members.
func derive(secret []byte, salt [32]byte, size int, purpose string, members ...int) []byte {
	info := []byte(domain + purpose + "\x00")
	for _, m := range members {
		info = append(info, byte(m))
	}
	return must(hkdf.Key(sha256.New, secret, salt[:], string(info), size))
}

// maskKey returns the X25519 key that a seed stands for.
func maskKey(seed []byte) *ecdh.PrivateKey {
	return must(ecdh.X25519().NewPrivateKey(derive(seed, [32]byte{}, 32, "mask key")))
}

// sharedSecret returns the secret that a key shares with a public key. It refuses keys of low
// order, with which everybody would know the secret.
func sharedSecret(key *ecdh.PrivateKey, public [32]byte) ([]byte, error) {
	secret, err := key.ECDH(must(ecdh.X25519().NewPublicKey(public[:])))
	if err != nil {
		return nil, fmt.Errorf("unusable key: %w", err)
	}
	return secret, nil
}

// must is for calls that fail only on a wrong size, where the size is a constant of this package.
func must[T any](v T, err error) T {
	if err != nil {
		panic("secagg: " + err.Error())
	}
	return v
}
