package audit

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"slices"

	"choir.example/privacy/seal"
)

const (
	domainResignation = "choir/resignation/v1"
	domainTokenPin    = "choir/token-roster/v1"
	// tokenPinBytes is the length of each half of a join token's secret. The first half is random.
	// PinIn overwrites the second half with a hash of the roster.
	tokenPinBytes = 16
)

// RosterLink is one roster in the sequence of a federation's rosters. A node that has been offline
// verifies the sequence link by link, from the last roster that it trusts to the current one.
type RosterLink struct {
	Roster Roster
	// Resignation is set if a coordinator consented to being removed by this change of the roster.
	// It is that coordinator's signature; see Roster.Resign.
	Resignation []byte `json:",omitempty"`
}

// Follows reports whether the link's roster may replace the currently trusted roster (`held`). The
// new roster needs a higher version and the signatures of a majority of the trusted coordinators.
// Follows checks signatures but not certificates, because the certificates in old rosters expire.
// The caller must therefore also call Verify on the last roster of a sequence.
func (l RosterLink) Follows(held Roster) bool {
	if l.Roster.Cluster != held.Cluster || l.Roster.Version <= held.Version {
		return false
	}
	message, signers := l.Roster.Message(), 0
	for _, c := range held.Coordinators {
		if c.signed(domainRoster, message, l.Roster.SignatureOf(c.Name)) || l.dropsOnly(held, c.Name) &&
			held.Resigned(c.Name, l.Resignation) {
			signers++
		}
	}
	return signers > len(held.Coordinators)/2
}

// dropsOnly reports whether the link's roster equals the given roster with only the named
// coordinator removed.
func (l RosterLink) dropsOnly(held Roster, name string) bool {
	held.Version = l.Roster.Version
	held.Coordinators = slices.DeleteFunc(slices.Clone(held.Coordinators),
		func(c Coordinator) bool { return c.Name == name })
	return bytes.Equal(held.members(), l.Roster.members())
}

// SignatureOf returns the named coordinator's signature without verifying it, or nil if there is
// none.
func (r Roster) SignatureOf(name string) []byte {
	for _, s := range r.Signatures {
		if s.Signer == name {
			return s.Signature
		}
	}
	return nil
}

// Accepts reports whether s is a valid signature over the roster by one of its coordinators.
func (r Roster) Accepts(s Signature) bool {
	c, _ := r.Find(s.Signer)
	return c.signed(domainRoster, r.Message(), s.Signature)
}

// Resign returns a signature with which a coordinator consents to its own removal from this roster.
// The coordinator signs the current roster rather than the next one, because the next roster's
// version is not known until the removal happens.
func (r Roster) Resign(key ed25519.PrivateKey) []byte {
	return seal.Sign(key, domainResignation, r.members())
}

// Resigned reports whether signature is a valid result of Resign by the named coordinator.
func (r Roster) Resigned(name string, signature []byte) bool {
	c, _ := r.Find(name)
	return c.signed(domainResignation, r.members(), signature)
}

// PinIn binds a new join token to this roster by writing a hash of the roster into the second half
// of the token's secret. The token format does not change, so older versions of choir can still
// read the token.
func (r Roster) PinIn(t *seal.Token) { copy(t.Secret[tokenPinBytes:], r.pin(t)) }

// PinnedIn reports whether a join token is bound to this roster (see Roster.PinIn).
func (r Roster) PinnedIn(t *seal.Token) bool {
	return len(t.Secret) == 2*tokenPinBytes && bytes.Equal(t.Secret[tokenPinBytes:], r.pin(t))
}

func (r Roster) pin(t *seal.Token) []byte {
	sum := sha256.Sum256(slices.Concat([]byte(domainTokenPin), t.Secret[:tokenPinBytes], r.members()))
	return sum[:tokenPinBytes]
}

// members encodes the roster like Roster.Message, but keeps only the first certificate of each
// coordinator's chain. The later certificates are cross-certificates from earlier roots. They are
// dropped so that the result also matches the roster in a Restored audit record, which has no
// cross-certificates.
func (r Roster) members() []byte {
	r.Coordinators = slices.Clone(r.Coordinators)
	for i, c := range r.Coordinators {
		r.Coordinators[i].Chain = c.Chain[:min(1, len(c.Chain))]
	}
	return r.Message()
}

// signed reports whether signature is valid for the key in the coordinator's certificate.
func (c Coordinator) signed(domain string, message, signature []byte) bool {
	if len(c.Chain) == 0 || len(signature) == 0 {
		return false
	}
	key, err := publicKey(c.Chain[0])
	return err == nil && seal.Verify(key, domain, message, signature)
}
