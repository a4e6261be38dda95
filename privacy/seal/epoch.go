package seal

import (
	"crypto/ed25519"
	"fmt"

	"choir.example/internal/encoding/canon"

	"filippo.io/age"
)

// EpochKey is a short-lived key with which a coordinator decrypts updates. Destroying the key
// removes that coordinator's ability to decrypt the data that was encrypted to it.
type EpochKey struct {
	Epoch uint64
	id    *age.X25519Identity
}

// NewEpochKey generates a key from the operating system's secure random number generator.
func NewEpochKey(epoch uint64) (*EpochKey, error) {
	//lint:ignore SA1019 stored keys and the protocol use X25519
	id, err := age.GenerateX25519Identity()
	if err != nil {
		return nil, fmt.Errorf("generate epoch key: %w", err)
	}
	return &EpochKey{epoch, id}, nil
}

// Encode serialises the secret key. Encrypt the result with a Box before storing it.
func (k *EpochKey) Encode() []byte {
	var w canon.Writer
	w.Uint(k.Epoch)
	w.String(k.id.String())
	return w.Buf
}

// DecodeEpochKey decodes the result of EpochKey.Encode.
func DecodeEpochKey(b []byte) (*EpochKey, error) {
	r := canon.NewReader(b)
	epoch, text := r.Uint(), r.String()
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("decode epoch key: %w", err)
	}
	id, err := age.ParseX25519Identity(text)
	if err != nil {
		return nil, fmt.Errorf("decode epoch key: %w", err)
	}
	return &EpochKey{epoch, id}, nil
}

// Recipient returns the public key in the text form of the age encryption format (age1…).
func (k *EpochKey) Recipient() string { return k.id.Recipient().String() }

const domainEpoch = "choir/epoch/v1"

func epochMessage(cluster, coordinator string, epoch uint64, recipient string) []byte {
	var w canon.Writer
	w.String(cluster)
	w.String(coordinator)
	w.Uint(epoch)
	w.String(recipient)
	return w.Buf
}

// Sign signs the epoch's public key with the coordinator's certified key.
func (k *EpochKey) Sign(cluster, coordinator string, by ed25519.PrivateKey) []byte {
	return Sign(by, domainEpoch, epochMessage(cluster, coordinator, k.Epoch, k.Recipient()))
}

// VerifyEpochKey reports whether sig is a valid result of EpochKey.Sign. `key` is the public key
// from the coordinator's certificate, and `recipient` is the public half of the epoch key.
func VerifyEpochKey(
	key ed25519.PublicKey, cluster, coordinator string, epoch uint64, recipient string, sig []byte,
) bool {
	return Verify(key, domainEpoch, epochMessage(cluster, coordinator, epoch, recipient), sig)
}
