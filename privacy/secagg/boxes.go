package secagg

import (
	"bytes"
	"crypto/cipher"
	"crypto/ed25519"
	"fmt"

	"golang.org/x/crypto/chacha20poly1305"
)

// Each node has two seeds, and splits both into secret shares for its peers. A peer later reveals
// its share of only one of a node's seeds, never its shares of both.
const (
	ownSeed  = 0 // seed of the node's own mask; revealed if the node survived
	pairSeed = 1 // seed of the key for the node's pairwise masks; revealed if the node dropped out
)

// An entry is the data that a dealer (the node that splits its seeds) sends to one holder: the
// hashes of two shares, and a box (ciphertext) that contains the shares.
const (
	hashesSize = 2 * 32
	entrySize  = hashesSize + 2*shareSize + chacha20poly1305.Overhead
)

// heldShares holds the two shares that a node received from one peer: one share of each of that
// peer's seeds.
type heldShares [2 * shareSize]byte

func (h *heldShares) share(seed int) []byte { return h[seed*shareSize:][:shareSize] }

// boxNonce can be constant, because each key encrypts only one box.
var boxNonce [chacha20poly1305.NonceSize]byte

// box returns the cipher that encrypts the shares that the dealer (sender) sends to the holder
// (recipient). The key is bound to the group's setup digest.
func (g *Group) box(secret []byte, dealer, holder int) cipher.AEAD {
	key := derive(secret, g.setup, chacha20poly1305.KeySize, "box", dealer, holder)
	defer clear(key)
	return must(chacha20poly1305.New(key))
}

func (g *Group) shareHash(dealer, holder, seed int, share []byte) [32]byte {
	return digest("share", g.setup[:], []byte{byte(dealer), byte(holder), byte(seed)}, share)
}

// matchesHash reports whether a share matches its hash in an entry.
func (g *Group) matchesHash(entry []byte, dealer, holder, seed int, share []byte) bool {
	h := g.shareHash(dealer, holder, seed, share)
	return bytes.Equal(h[:], entry[32*seed:][:32])
}

// appendEntry appends the data that the dealer (sender) sends to one holder (recipient): the hashes
// of the shares, and the encrypted shares. If the dealer is also the holder, zeros replace the
// ciphertext.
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

// openEntry decrypts the ciphertext of an entry into the shares argument. It reports whether
// decryption succeeded and the shares match the sender's hashes in the entry.
func (g *Group) openEntry(entry, secret []byte, dealer, holder int, shares *heldShares) bool {
	_, err := g.box(secret, dealer, holder).Open(shares[:0], boxNonce[:], entry[hashesSize:], nil)
	return err == nil && g.matchesHash(entry, dealer, holder, ownSeed, shares.share(ownSeed)) &&
		g.matchesHash(entry, dealer, holder, pairSeed, shares.share(pairSeed))
}

func entryOf(shares []byte, holder int) []byte { return shares[holder*entrySize:][:entrySize] }

func (g *Group) sharesSize() int { return len(g.Members)*entrySize + ed25519.SignatureSize }

// CheckShares verifies the size and signature of the message that a member's Node.Share returned.
func (g *Group) CheckShares(member int, msg []byte) error {
	if !g.all().Has(member) || len(msg) != g.sharesSize() ||
		!verify(g.Members[member].Key, "shares", g.setup, msg) {
		return fmt.Errorf("the shares are not signed by member %d for this group", member)
	}
	return nil
}

// sharers returns the members that sent shares, or an error if there are too few. The shares must
// have passed CheckShares.
func (g *Group) sharers(shares Messages) (Set, error) {
	sharers := shares.Senders()
	for i := range sharers.All() {
		if len(shares[i]) != g.sharesSize() {
			return 0, fmt.Errorf("malformed shares from member %d", i)
		}
	}
	return sharers, g.checkQuorum("sharers", sharers, g.all())
}

// Boxes returns the message to send to a member for Node.Open. It contains the entry that each
// other sharer addressed to that member.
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
