package secagg

import (
	"bytes"
	"crypto/cipher"
	"crypto/ed25519"
	"fmt"

	"golang.org/x/crypto/chacha20poly1305"
)

// Each node has two secret seeds, from which its masks are derived. It splits both seeds into
// secret shares, and sends them to the other members of its group. During unmasking, a member
// reveals its share of only one of the node's two seeds, never both.
const (
	// ownSeed identifies the seed of the mask that only this node adds. This seed is revealed if
	// the node's input is included in the sum.
	ownSeed = 0
	// pairSeed identifies the seed from which the key for the node's pairwise masks is derived.
	// This seed is revealed if the node drops out.
	pairSeed = 1
)

// A node sends secret shares of its two seeds to each member of its group. The data for one member
// is called an entry. It consists of the hashes of the two shares, followed by the encrypted
// shares.
const (
	hashesSize = 2 * 32
	entrySize  = hashesSize + 2*shareSize + chacha20poly1305.Overhead
)

// heldShares holds the two shares that a node received from one peer: one share of each of that
// peer's seeds.
type heldShares [2 * shareSize]byte

func (h *heldShares) share(seed int) []byte { return h[seed*shareSize:][:shareSize] }

// boxNonce is the nonce for encrypting secret shares. It can be constant, because each key encrypts
// only one message.
var boxNonce [chacha20poly1305.NonceSize]byte

// box returns the cipher for the secret shares that one group member (dealer) sends to another
// (holder). The key is derived from their shared secret and the digest g.setup, so it is valid only
// for this group.
func (g *Group) box(secret []byte, dealer, holder int) cipher.AEAD {
	key := derive(secret, g.setup, chacha20poly1305.KeySize, "box", dealer, holder)
	defer clear(key)
	return must(chacha20poly1305.New(key))
}

func (g *Group) shareHash(dealer, holder, seed int, share []byte) [32]byte {
	return digest("share", g.setup[:], []byte{byte(dealer), byte(holder), byte(seed)}, share)
}

// matchesHash reports whether a secret share matches the hash that the sender published for it.
// `dealer` is the sender and `holder` is the recipient. `entry` is the part of the sender's message
// that is addressed to the recipient.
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

// openEntry decrypts the secret shares that one member (dealer) sent to another (holder), and
// stores them in the shares argument. The entry argument contains the hashes of the shares and
// their ciphertext. openEntry reports whether decryption succeeded and the shares match the hashes.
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

// Boxes returns the message that the coordinator forwards to one group member. The message contains
// the encrypted secret shares that the other members sent to that member, and the hashes of those
// shares. The member passes the message to Node.Open.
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
