package secagg

import (
	"bytes"
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
)

// MaxMessage is the maximum size in bytes of any message from a node, except its masked input.
const MaxMessage = 16 << 10

const (
	memberSize = 4*32 + 8 + 1 + ed25519.SignatureSize
	maxWeight  = 1 << 62 // maximum aggregation weight; keeps Group.Unit within int64
	maxHints   = 1024    // maximum number of pinned peers that a node reports to the coordinator
)

// Member holds the public information that a node announces to its group.
type Member struct {
	Name      string // the node's name, which is not sent to other members
	Key       ed25519.PublicKey
	Weight    uint64
	Evaluated bool // whether the node has validation rows

	channel, mask [32]byte // X25519 public keys for encrypting shares and for pairwise masks
	// seedHash is the hash of the seed that generates this node's own (non-pairwise) mask. It is
	// used to verify the seed after it has been reconstructed from secret shares.
	seedHash [32]byte
	// `signed` holds the encoded fields above (except Name), followed by the node's signature. The
	// signature also covers the digest of the task.
	signed []byte
}

func (m *Member) sign(key ed25519.PrivateKey, work [32]byte) {
	b := slices.Concat(m.Key, m.channel[:], m.mask[:], m.seedHash[:])
	m.signed = sign(key, "keys", work, append(le.AppendUint64(b, m.Weight), flag(m.Evaluated)))
}

func (r *reader) member() Member {
	m := Member{signed: bytes.Clone(r.take(memberSize))}
	f := reader{rest: m.signed}
	m.Key, m.channel, m.mask, m.seedHash = f.take(32), f.hash(), f.hash(), f.hash()
	m.Weight = f.uint(8)
	evaluated := f.byte()
	m.Evaluated = evaluated == 1
	r.require(evaluated <= 1 && m.Weight <= maxWeight)
	return m
}

// keys returns the member's three public keys. No key may occur twice in a group.
func (m *Member) keys() [3][32]byte { return [3][32]byte{[32]byte(m.Key), m.channel, m.mask} }

// Announcement is a node's first message in a masked round, in decoded form. It holds the node's
// public keys (Member) and its owner's privacy requirements (Demand). The coordinator uses the
// requirements only in Arrange, to form a group that the node will accept. The requirements are not
// sent to other nodes, and the node still checks its group itself.
type Announcement struct {
	Member
	// `Validates` is true if the node has validation rows, and so can contribute to the summed
	// evaluation of a fixed set. ReadKeys does not set this field; its caller does.
	Validates bool

	demand Terms
	pinned bool
	// hints holds the first 8 bytes of the key fingerprint of each peer that the node has pinned,
	// in ascending order.
	hints []uint64
}

func hint(fingerprint [32]byte) uint64 { return le.Uint64(fingerprint[:]) }

func (m *Member) hint() uint64 { return hint(sha256.Sum256(m.Key)) }

// hintsOf returns the list of pinned peers that a node reports to the coordinator. Each peer is
// identified by the first 8 bytes of its key fingerprint.
//
// A list longer than maxHints is cut down to the peers whose fingerprints share the most leading
// bits with the node's own. If many nodes pin the same long list, nodes with similar fingerprints
// thus still report each other.
func hintsOf(peers [][32]byte, own uint64) []uint64 {
	hints := make([]uint64, len(peers))
	for i, p := range peers {
		hints[i] = hint(p)
	}
	slices.Sort(hints)
	hints = slices.DeleteFunc(slices.Compact(hints), func(h uint64) bool { return h == own })
	for bit := uint64(1) << 63; len(hints) > maxHints; bit >>= 1 {
		hints = slices.DeleteFunc(hints, func(h uint64) bool { return (h^own)&bit != 0 })
	}
	return hints
}

// announce returns a node's first message in a masked round: its signed public keys and its owner's
// privacy requirements.
func announce(c *Config, m *Member) []byte {
	hints := hintsOf(c.Owner.Peers, m.hint())
	b := slices.Concat(m.signed,
		[]byte{byte(c.Owner.HideAmong), byte(c.Owner.Colluders), flag(c.Owner.Peers != nil)})
	b = le.AppendUint16(b, uint16(len(hints)))
	for _, h := range hints {
		b = le.AppendUint64(b, h)
	}
	return sign(c.Key, "demand", c.Work, b)
}

// lowOrderTestKey is a fixed, non-secret private key for detecting low-order public keys. Key
// agreement with a low-order public key fails for every private key, so any key works for this
// test.
var lowOrderTestKey = sync.OnceValue(func() *ecdh.PrivateKey { return maskKey(nil) })

// ReadKeys parses and verifies the message from Node.Keys, given the node's name and its enrolled
// key. It rejects invalid keys and signatures here, because the other members would otherwise
// reject the whole group that contains this node.
func ReadKeys(
	work [32]byte, name string, enrolled ed25519.PublicKey, msg []byte,
) (*Announcement, error) {
	r := reader{rest: msg}
	a := &Announcement{Member: r.member(), demand: Terms{r.byte(), r.byte()}}
	a.Name = name
	pinned, n := r.byte(), r.count(2, 8)
	a.pinned = pinned == 1
	r.require(n <= maxHints && (a.pinned || pinned == 0 && n == 0))
	for i := 0; i < n && !r.bad; i++ {
		a.hints = append(a.hints, r.uint(8))
		r.require(i == 0 || a.hints[i-1] < a.hints[i])
	}
	r.take(ed25519.SignatureSize)
	switch err := r.end("keys"); {
	case err != nil:
		return nil, err
	case len(name) > math.MaxUint16:
		return nil, fmt.Errorf("the node's name is too long (%d bytes)", len(name))
	case !a.Key.Equal(enrolled):
		return nil, errors.New("the announced identity key is not the node's enrolled key")
	case !verify(a.Key, "keys", work, a.signed) || !verify(a.Key, "demand", work, msg):
		return nil, errors.New("the keys are not signed for this task")
	}
	for _, public := range [][32]byte{a.channel, a.mask} {
		if _, err := sharedSecret(lowOrderTestKey(), public); err != nil {
			return nil, err
		}
	}
	return a, nil
}
