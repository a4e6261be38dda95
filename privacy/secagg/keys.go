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
	maxWeight  = 1 << 62 // so that Group.Unit fits in an int64
	maxHints   = 1024    // maximum number of pinned peers that a node reports to the coordinator
)

// Member holds the public information that a node announces to its group.
type Member struct {
	Name      string // known to coordinators only
	Key       ed25519.PublicKey
	Weight    uint64
	Evaluated bool // whether the node has validation rows

	channel, mask [32]byte // X25519 public keys for encrypting shares and for pairwise masks
	seedHash      [32]byte // commitment to the seed of the node's own mask
	signed        []byte   // encoding of the fields above except Name, with a signature for the task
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

// keys returns the public keys that must not occur twice in a group.
func (m *Member) keys() [3][32]byte { return [3][32]byte{[32]byte(m.Key), m.channel, m.mask} }

// Announcement is a Member together with its node owner's requirements (Demand). The coordinator
// uses the requirements only in Arrange, to form a group that the node will accept. They are not
// sent to peers, and the node still checks its group itself.
type Announcement struct {
	Member
	// Validates is true if the node has evaluations to contribute to a fixed set. The caller of
	// ReadKeys sets it.
	Validates bool

	demand Terms
	pinned bool
	hints  []uint64 // prefixes of the pinned fingerprints, ascending
}

func hint(fingerprint [32]byte) uint64 { return le.Uint64(fingerprint[:]) }

func (m *Member) hint() uint64 { return hint(sha256.Sum256(m.Key)) }

// hintsOf returns the prefixes of the pinned peers' fingerprints, which a node reports to the
// coordinator.
//
// If there are more than maxHints, it keeps the prefixes that share the most leading bits with the
// node's own fingerprint. If many nodes pin the same long list, this rule divides them into
// subsets. Within each subset, every node still reports all the others as pinned.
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

// announce returns a node's first message: its signed keys and its owner's demand.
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
// key. It rejects any announcement that would make the node's peers reject their group.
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
