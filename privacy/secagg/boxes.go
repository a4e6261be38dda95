package secagg

import (
	"bytes"
	"crypto/cipher"
	"crypto/ed25519"
	"fmt"

	"golang.org/x/crypto/chacha20poly1305"
)

// A node deals shares of two seeds. For one node, a peer reveals one of the two, and never both.
const (
	ownSeed  = 0 // of its own mask: revealed if it survived
	pairSeed = 1 // of its mask key, and so of its pairwise masks: revealed if it was lost
)

// An entry is what a dealer has for one holder: the hashes of two shares, and a box with them.
const (
	hashesSize = 2 * 32
	entrySize  = hashesSize + 2*shareSize + chacha20poly1305.Overhead
)

// heldShares is the two shares that a node holds of one dealer.
type heldShares [2 * shareSize]byte

func (h *heldShares) share(seed int) []byte { return h[seed*shareSize:][:shareSize] }

// boxNonce is constant, as each key seals one box.
var boxNonce [chacha20poly1305.NonceSize]byte

// box returns the cipher for one direction between two members of one setup.
func (g *Group) box(secret []byte, dealer, holder int) cipher.AEAD {
	key := derive(secret, g.setup, chacha20poly1305.KeySize, "box", dealer, holder)
	defer clear(key)
	return must(chacha20poly1305.New(key))
}

func (g *Group) shareHash(dealer, holder, seed int, share []byte) [32]byte {
	return digest("share", g.setup[:], []byte{byte(dealer), byte(holder), byte(seed)}, share)
}

// matchesHash reports whether a share is the one whose hash stands in an entry.
func (g *Group) matchesHash(entry []byte, dealer, holder, seed int, share []byte) bool {
	h := g.shareHash(dealer, holder, seed, share)
	return bytes.Equal(h[:], entry[32*seed:][:32])
}

// appendEntry seals shares for a holder. The box that a dealer would send itself is zeros.
func (g *Group) appendEntry(b, secret []byte, dealer, holder int, shares *heldShares) []byte {
	for seed := range 2 {
		h := g.shareHash(dealer, holder, seed, shares.share(seed))
		b = append(b, h[:]...)
	}
	if dealer == holder {
		return append(b, make([]byte, entrySize-hashesSize)...)
	}
	return g.box(secret, dealer, holder).Seal(b, boxNonce[:], shares[:], nil)
}

// openEntry reports whether a box opens and holds the shares that its dealer committed to.
func (g *Group) openEntry(entry, secret []byte, dealer, holder int, shares *heldShares) bool {
	_, err := g.box(secret, dealer, holder).Open(shares[:0], boxNonce[:], entry[hashesSize:], nil)
	return err == nil && g.matchesHash(entry, dealer, holder, ownSeed, shares.share(ownSeed)) &&
		g.matchesHash(entry, dealer, holder, pairSeed, shares.share(pairSeed))
}

func entryOf(shares []byte, holder int) []byte { return shares[holder*entrySize:][:entrySize] }

func (g *Group) sharesSize() int { return len(g.Members)*entrySize + ed25519.SignatureSize }

// CheckShares checks what a member's Node.Share returned.
func (g *Group) CheckShares(member int, msg []byte) error {
	if !g.all().Has(member) || len(msg) != g.sharesSize() ||
		!verify(g.Members[member].Key, "shares", g.setup, msg) {
		return fmt.Errorf("the shares are not signed by member %d for this group", member)
	}
	return nil
}

// sharers returns the senders of shares that have passed CheckShares.
func (g *Group) sharers(shares Messages) (Set, error) {
	sharers := shares.Senders()
	for i := range sharers.All() {
		if len(shares[i]) != g.sharesSize() {
			return 0, fmt.Errorf("malformed shares of member %d", i)
		}
	}
	return sharers, g.checkQuorum("sharers", sharers, g.all())
}

// Boxes returns what a sharer is sent for Node.Open, cut from the shares of all sharers.
func (g *Group) Boxes(member int, shares Messages) ([]byte, error) {
	sharers, err := g.sharers(shares)
	if err != nil {
		return nil, err
	}
	if !sharers.Has(member) {
		return nil, fmt.Errorf("member %d sent no shares", member)
	}
	b := le.AppendUint64(make([]byte, 0, 8+sharers.Len()*entrySize), uint64(sharers))
	for dealer := range sharers.without(member).All() {
		b = append(b, entryOf(shares[dealer], member)...)
	}
	return b, nil
}
