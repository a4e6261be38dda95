package audit

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// KeptHead is a signed head with what it takes to check it years later.
type KeptHead struct {
	Head   Head
	Roster Roster // whose majority signed
	TimeMS int64  // when it was verified, by its keeper's clock
}

func (k *KeptHead) visit(v visitor) {
	k.Head.visit(v)
	k.Roster.visit(v)
	v.int(&k.TimeMS)
}

// Verify checks that a majority of the roster signed the head, with certificates of the root that
// were valid at its time.
func (k KeptHead) Verify(root *x509.Certificate) error {
	if k.Head.Size == 0 {
		return errors.New("a head of no records")
	}
	return k.Roster.checkHead(k.Head, root, time.UnixMilli(k.TimeMS))
}

// KeptHeads is what a node has seen of the log. It holds no secret.
type KeptHeads struct {
	Newest KeptHead
	Root   string     // fingerprint of the root that Newest was verified with
	Proves bool       // the federation was seen on protocol 3, so it owes consistency proofs
	Fork   []KeptHead // none, or two that no log has both of
	Lost   []KeptHead // those that restores have left behind, oldest first
}

// MaxLostHeads is the most heads from before restores that KeptHeads has.
const MaxLostHeads = 8

const keptMagic = "choir-heads-1\n"

func (k *KeptHeads) visit(v visitor) {
	k.Newest.visit(v)
	v.str(&k.Root)
	v.bool(&k.Proves)
	list(v, &k.Fork, func(h *KeptHead) { h.visit(v) })
	list(v, &k.Lost, func(h *KeptHead) { h.visit(v) })
}

// Encode returns the file: a first line, the canonical encoding, and its SHA-256.
func (k KeptHeads) Encode() []byte {
	out := append([]byte(keptMagic), encode(&k)...)
	sum := sha256.Sum256(out)
	return append(out, sum[:]...)
}

// DecodeKeptHeads reads what Encode wrote. It verifies no signature.
func DecodeKeptHeads(file []byte) (KeptHeads, error) {
	var k KeptHeads
	end := len(file) - sha256.Size
	if end < len(keptMagic) || !bytes.HasPrefix(file, []byte(keptMagic)) {
		return k, errors.New("decode heads: it is not a file of heads, or is cut")
	}
	if sha256.Sum256(file[:end]) != [32]byte(file[end:]) {
		return k, errors.New("decode heads: its checksum does not match: it is damaged or cut")
	}
	if err := decode("heads", file[len(keptMagic):end], &k); err != nil {
		return k, err
	}
	if n := len(k.Fork); n != 0 && n != 2 || len(k.Lost) > MaxLostHeads {
		return k, fmt.Errorf("decode heads: %d of a fork and %d lost ones", n, len(k.Lost))
	}
	return k, nil
}

// all returns each head once.
func (k KeptHeads) all() (heads []KeptHead) {
	for _, h := range slices.Concat(k.Lost, k.Fork, []KeptHead{k.Newest}) {
		same := func(x KeptHead) bool { return bytes.Equal(x.Head.Encode(), h.Head.Encode()) }
		if !slices.ContainsFunc(heads, same) {
			heads = append(heads, h)
		}
	}
	return heads
}
