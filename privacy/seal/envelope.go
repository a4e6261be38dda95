package seal

import (
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"slices"

	"choir.example/internal/encoding/canon"
)

// ErrRecipient is returned if an envelope was not encrypted to the key that tries to open it, or if
// that key is not among the recipients that the sender signed.
var ErrRecipient = errors.New("the data was not encrypted to this key")

const (
	domainUpdate   = "choir/update/v1"
	domainEnvelope = "choir/envelope/v1"
)

// UpdateDigest returns the digest that identifies an update: SHA-256 over a domain string and the
// signed payload. The digest does not cover the recipients, so an update can be encrypted again
// when the coordinators change.
func UpdateDigest(payload []byte) [32]byte {
	h := UpdateHash()
	h.Write(payload)
	return [32]byte(h.Sum(nil))
}

// UpdateHash returns a hash that computes the UpdateDigest of the data written to it.
func UpdateHash() hash.Hash {
	h := sha256.New()
	h.Write([]byte(domainUpdate))
	return h
}

// envelopeMessage returns the bytes that a node signs to state who may decrypt its update: the
// update's digest and the recipients' public keys. The recipients must be sorted.
func envelopeMessage(digest [32]byte, recipients []string) []byte {
	var w canon.Writer
	w.Fixed(digest[:])
	w.Uint(uint64(len(recipients)))
	for _, r := range recipients {
		w.String(r)
	}
	return w.Buf
}

// envelopeVersion is the format version at the start of an envelope's plaintext.
const envelopeVersion = 1

// SealUpdate signs an update and encrypts it to the given recipients, ignoring duplicates. The
// envelope contains the payload and two signatures. One signature covers the payload's digest, and
// the other covers the digest together with the recipients. The returned digest is the payload's
// UpdateDigest. SealUpdate does not retain payload.
func SealUpdate(
	payload []byte, key ed25519.PrivateKey, recipients []string,
) (envelope []byte, digest [32]byte, err error) {
	if len(key) != ed25519.PrivateKeySize {
		return nil, digest, fmt.Errorf("encrypt update: the signing key has %d bytes; expected 64",
			len(key))
	}
	recipients = slices.Compact(slices.Sorted(slices.Values(recipients)))
	digest = UpdateDigest(payload)
	head := envelopeHead(recipients, Sign(key, domainUpdate, digest[:]),
		Sign(key, domainEnvelope, envelopeMessage(digest, recipients)), len(payload))
	envelope, err = sealTo(recipients, head, payload)
	return envelope, digest, err
}

// envelopeHead encodes the part of an envelope's plaintext that precedes the payload.
func envelopeHead(recipients []string, signature, envelope []byte, payload int) []byte {
	var w canon.Writer
	w.Buf = make([]byte, 0, 256+128*len(recipients))
	w.Uint(envelopeVersion)
	w.Uint(uint64(len(recipients)))
	for _, r := range recipients {
		w.String(r)
	}
	w.Fixed(signature)
	w.Fixed(envelope)
	w.Uint(uint64(payload))
	return w.Buf
}

// SignedUpdate is a decrypted envelope whose signatures have not been verified yet. The payload
// names the signer, so the caller decodes the payload first and then calls Verify.
type SignedUpdate struct {
	Payload    []byte   // the decrypted update; the caller may keep or modify it
	Digest     [32]byte // UpdateDigest of Payload
	recipients []string // public keys of the recipients, sorted and unique
	signature  []byte   // signature over the digest
	envelope   []byte   // signature over the digest and the recipients
	opener     string   // the recipient whose key decrypted the envelope
}

// DecryptUpdate decrypts an envelope with an epoch key. The error wraps ErrRecipient if key is not
// among the recipients, and ErrSealed if the envelope was modified.
func DecryptUpdate(envelope []byte, key *EpochKey) (*SignedUpdate, error) {
	plain, err := OpenFrom(envelope, key)
	if err != nil {
		return nil, err
	}
	u, err := decodeEnvelope(plain)
	if err != nil {
		return nil, fmt.Errorf("open envelope: %w", err)
	}
	u.opener = key.Recipient()
	return u, nil
}

// decodeEnvelope decodes the plaintext of an envelope. The caller must set the result's opener
// field to the recipient whose key decrypted the envelope. The result shares memory with plain.
func decodeEnvelope(plain []byte) (*SignedUpdate, error) {
	r := canon.NewReader(plain)
	u, err := readEnvelopeHead(r)
	if err != nil {
		return nil, err
	}
	u.Payload = r.Bytes()
	if err := r.Close(); err != nil {
		return nil, err
	}
	u.Digest = UpdateDigest(u.Payload)
	return u, nil
}

// readEnvelopeHead reads the fields of an envelope that precede the payload's length.
func readEnvelopeHead(r *canon.Reader) (*SignedUpdate, error) {
	if v := r.Uint(); r.Err() == nil && v != envelopeVersion {
		return nil, fmt.Errorf("unknown envelope version %d", v)
	}
	u := &SignedUpdate{}
	for n := r.Len(1); len(u.recipients) < n && r.Err() == nil; {
		u.recipients = append(u.recipients, r.String())
		if i := len(u.recipients) - 1; i > 0 && u.recipients[i-1] >= u.recipients[i] {
			r.Fail("recipients are not in ascending order")
		}
	}
	u.signature, u.envelope = r.Fixed(ed25519.SignatureSize), r.Fixed(ed25519.SignatureSize)
	return u, r.Err()
}

// SealedTo reports whether the envelope's list of recipients includes all of the given recipients.
func (u *SignedUpdate) SealedTo(recipients []string) bool {
	return !slices.ContainsFunc(recipients,
		func(r string) bool { return !slices.Contains(u.recipients, r) })
}

// Verify checks the envelope's two signatures. It also checks that the recipient who decrypted the
// envelope is in the signed list of recipients. `key` must be the enrolled public key of the node
// that the payload names.
func (u *SignedUpdate) Verify(key ed25519.PublicKey) error {
	if !Verify(key, domainUpdate, u.Digest[:], u.signature) {
		return fmt.Errorf("update: %w", ErrSignature)
	}
	if !Verify(key, domainEnvelope, envelopeMessage(u.Digest, u.recipients), u.envelope) {
		return fmt.Errorf("envelope: %w", ErrSignature)
	}
	if !slices.Contains(u.recipients, u.opener) {
		return fmt.Errorf("the node did not encrypt the update to %s: %w", u.opener, ErrRecipient)
	}
	return nil
}
