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
	// tokenPinBytes of a token's secret pin a roster. As many before them stay random.
	tokenPinBytes = 16
)

// RosterLink is one step in the chain of rosters, by which a node that was off gets from its own
// roster to the present one.
type RosterLink struct {
	Roster Roster
	// signature of the coordinator that left with this step (Roster.Resign); may be empty
	Resignation []byte `json:",omitempty"`
}

// Follows reports whether the link is newer than a trusted roster, and a majority of that roster
// signed it. It checks keys and no certificates, because those of old links expire. So the last
// roster of a chain must also pass Verify.
func (l RosterLink) Follows(held Roster) bool {
	if l.Roster.Cluster != held.Cluster || l.Roster.Version <= held.Version {
		return false
	}
	message, signers := l.Roster.Message(), 0
	for _, c := range held.Coordinators {
		if c.signed(DomainRoster, message, l.Roster.SignatureOf(c.Name)) || l.dropsOnly(held, c.Name) &&
			held.Resigned(c.Name, l.Resignation) {
			signers++
		}
	}
	return signers > len(held.Coordinators)/2
}

// dropsOnly reports whether the link's roster is the held one without one coordinator.
func (l RosterLink) dropsOnly(held Roster, name string) bool {
	held.Version = l.Roster.Version
	held.Coordinators = slices.DeleteFunc(slices.Clone(held.Coordinators),
		func(c Coordinator) bool { return c.Name == name })
	return bytes.Equal(held.members(), l.Roster.members())
}

// SignatureOf returns a coordinator's signature without checking it, or nil.
func (r Roster) SignatureOf(name string) []byte {
	for _, s := range r.Signatures {
		if s.Signer == name {
			return s.Signature
		}
	}
	return nil
}

// Accepts reports whether one of the roster's coordinators made a signature over it.
func (r Roster) Accepts(s Signature) bool {
	c, _ := r.Find(s.Signer)
	return c.signed(DomainRoster, r.Message(), s.Signature)
}

// Resign returns a coordinator's consent to the roster that is this one without it. It signs before
// its removal, when the version of that roster is not known yet.
func (r Roster) Resign(key ed25519.PrivateKey) []byte {
	return seal.Sign(key, domainResignation, r.members())
}

// Resigned checks what Resign returned.
func (r Roster) Resigned(name string, signature []byte) bool {
	c, _ := r.Find(name)
	return c.signed(domainResignation, r.members(), signature)
}

// PinIn makes a new token name this roster, in the second half of its secret. The format of tokens
// stays, so programs that know nothing of pins read them.
func (r Roster) PinIn(t *seal.Token) { copy(t.Secret[tokenPinBytes:], r.pin(t)) }

// PinnedIn reports whether a token was made under this roster.
func (r Roster) PinnedIn(t *seal.Token) bool {
	return len(t.Secret) == 2*tokenPinBytes && bytes.Equal(t.Secret[tokenPinBytes:], r.pin(t))
}

func (r Roster) pin(t *seal.Token) []byte {
	sum := sha256.Sum256(slices.Concat([]byte(domainTokenPin), t.Secret[:tokenPinBytes], r.members()))
	return sum[:tokenPinBytes]
}

// members is Message without cross certificates, which the roster of a restore lacks.
func (r Roster) members() []byte {
	r.Coordinators = slices.Clone(r.Coordinators)
	for i, c := range r.Coordinators {
		r.Coordinators[i].Chain = c.Chain[:min(1, len(c.Chain))]
	}
	return r.Message()
}

// signed checks a signature by the key in the coordinator's certificate.
func (c Coordinator) signed(domain string, message, signature []byte) bool {
	if len(c.Chain) == 0 || len(signature) == 0 {
		return false
	}
	key, err := publicKey(c.Chain[0])
	return err == nil && seal.Verify(key, domain, message, signature)
}
