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

// KeptHead is a signed log head, saved with everything that is needed to verify it years later.
type KeptHead struct {
	Head   Head
	Roster Roster // Roster lists the coordinators. A majority of them signed Head.
	TimeMS int64  // when Head was verified, according to the verifier's clock
}

func (k *KeptHead) visit(v visitor) {
	k.Head.visit(v)
	k.Roster.visit(v)
	v.int(&k.TimeMS)
}

// Verify checks that a majority of the roster signed the head, with certificates that were issued
// by root and valid at TimeMS.
func (k KeptHead) Verify(root *x509.Certificate) error {
	if k.Head.Size == 0 {
		return errors.New("the log head covers no records; expected at least one")
	}
	return k.Roster.checkHead(k.Head, root, time.UnixMilli(k.TimeMS))
}

// KeptHeads holds the log heads that a node has saved. It contains no secrets.
type KeptHeads struct {
	Newest KeptHead
	Root   string // fingerprint of the root certificate used to verify the newest head
	// Proves has no effect, because proofs are always required. Stored files have the field.
	Proves bool
	Fork   []KeptHead // two conflicting heads if a fork was detected; otherwise empty
	// Lost holds earlier log heads, oldest first. Each covers records that were lost when the
	// coordinators were restored from a backup.
	Lost []KeptHead
}

// MaxLostHeads is the maximum length of KeptHeads.Lost.
const MaxLostHeads = 8

const keptMagic = "choir-heads-1\n"

func (k *KeptHeads) visit(v visitor) {
	k.Newest.visit(v)
	v.str(&k.Root)
	v.bool(&k.Proves)
	list(v, &k.Fork, func(h *KeptHead) { h.visit(v) })
	list(v, &k.Lost, func(h *KeptHead) { h.visit(v) })
}

// Encode returns the contents of a heads file: a header line, the canonical encoding, and a SHA-256
// checksum.
func (k KeptHeads) Encode() []byte {
	out := append([]byte(keptMagic), encode(&k)...)
	sum := sha256.Sum256(out)
	return append(out, sum[:]...)
}

// DecodeKeptHeads decodes the output of KeptHeads.Encode. It does not verify signatures.
func DecodeKeptHeads(file []byte) (KeptHeads, error) {
	var k KeptHeads
	end := len(file) - sha256.Size
	if end < len(keptMagic) || !bytes.HasPrefix(file, []byte(keptMagic)) {
		return k, errors.New("decode heads: the file does not contain log heads, or is truncated")
	}
	if sha256.Sum256(file[:end]) != [32]byte(file[end:]) {
		return k, errors.New("decode heads: checksum does not match; the file is damaged or truncated")
	}
	if err := decode("heads", file[len(keptMagic):end], &k); err != nil {
		return k, err
	}
	if n := len(k.Fork); n != 0 && n != 2 || len(k.Lost) > MaxLostHeads {
		return k, fmt.Errorf("decode heads: invalid number of heads: %d from a fork and %d from before "+
			"restores", n, len(k.Lost))
	}
	return k, nil
}

// all returns all saved heads, without duplicates.
func (k KeptHeads) all() (heads []KeptHead) {
	for _, h := range slices.Concat(k.Lost, k.Fork, []KeptHead{k.Newest}) {
		same := func(x KeptHead) bool { return bytes.Equal(x.Head.Encode(), h.Head.Encode()) }
		if !slices.ContainsFunc(heads, same) {
			heads = append(heads, h)
		}
	}
	return heads
}
