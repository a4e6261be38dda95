package audit

import (
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"choir.example/internal/encoding/canon"
	"choir.example/privacy/seal"
)

// A federation that has lost all its coordinators continues from a backup. Running nodes may
// already have seen higher attempt, release and roster numbers than the backup contains, and they
// reject a number that is used again. Each restore therefore skips ahead. After restore N, attempt
// and release numbers start from N·1,000,000. Raft log indexes, which also serve as roster
// versions, start from N·10¹².
//
// No number is reused as long as there are fewer than a million attempts at a round, a million
// releases of a model, and 10¹² log entries between two restores. At one attempt per second, that
// allows 11 days in the same round. At ten thousand log entries per second, it allows three years.
// Round numbers do not skip, because the higher attempt number already distinguishes a repeated
// round.
const (
	numbersStep = 1_000_000
	entriesStep = 1_000_000_000_000

	// MaxRestores is the highest restore number. It keeps attempt numbers within 32 bits.
	MaxRestores = 4000
)

// NumbersAfter returns the value at which attempt and release numbers start after a restore from
// backup. `restore` is the restore's sequence number, starting at 1. If there has been no restore,
// both the argument and the result are 0.
func NumbersAfter(restore uint64) uint64 { return restore * numbersStep }

// EntryOf returns the index at which the Raft log continues after the restore with the given
// number.
func EntryOf(restore uint64) uint64 { return restore * entriesStep }

// RestoreBefore returns the number of the last restore at or before a Raft log index, or 0 if there
// was none.
func RestoreBefore(entry uint64) uint64 { return entry / entriesStep }

// RestoreOf returns the number of the last restore before an attempt, or 0 if there was none.
func RestoreOf(attempt uint32) uint64 { return uint64(attempt) / numbersStep }

// Restored is an audit record, signed with the root key. It states that all coordinators were lost,
// and that a new coordinator continues from a backup. Records written after the backup are lost.
// Nodes treat this record as a roster that lists only the new coordinator.
type Restored struct {
	Cluster     string
	Number      uint64   // number of the restore; higher than all earlier ones
	Records     uint64   // number of records in the backup's log
	Root        [32]byte // Merkle root of the backup's log
	Coordinator Coordinator
	Issuer      []byte // the coordinator's issuing certificate, DER
	TimeMS      int64
	Signature   []byte
}

func (r *Restored) visit(v visitor) {
	r.statement(v)
	v.bytes(&r.Signature)
}

func (r *Restored) statement(v visitor) {
	v.str(&r.Cluster)
	v.uint(&r.Number)
	v.uint(&r.Records)
	v.digest(&r.Root)
	r.Coordinator.visit(v)
	v.bytes(&r.Issuer)
	v.int(&r.TimeMS)
}

// Message returns the bytes that the root signs.
func (r *Restored) Message() []byte {
	var w canon.Writer
	r.statement(&writer{&w})
	return w.Buf
}

// Roster returns the roster that applies after the restore from backup. The roster needs no
// coordinator signatures, because r is signed with the root key.
func (r *Restored) Roster() Roster {
	return Roster{Cluster: r.Cluster, Version: EntryOf(r.Number),
		Coordinators: []Coordinator{r.Coordinator}}
}

// Verify checks that the federation's root signed the record, and that the coordinator in it had
// valid certificates from that root at the time of the restore.
func (r *Restored) Verify(root *x509.Certificate) error {
	if err := seal.VerifyRestoration(root, r.Message(), r.Signature); err != nil {
		return err
	}
	if r.Cluster != root.Subject.CommonName {
		return fmt.Errorf("the restore is for federation %q, not %q", r.Cluster, root.Subject.CommonName)
	}
	if r.Number == 0 || r.Number > MaxRestores {
		return fmt.Errorf("the restore number is %d; expected 1 to %d", r.Number, MaxRestores)
	}
	c := r.Coordinator
	keys, err := Issued(c.Chain, r.Issuer)
	if err != nil {
		return err
	}
	return CheckRenewal(root, Certified{c.Name, c.Chain, r.Issuer}, keys, time.UnixMilli(r.TimeMS))
}

// CheckRestoration checks that the root key authorised a restore from this particular backup. r
// must match the size (`records`) and the Merkle root (`tree`) of the backup's audit log. Its
// restore number must be greater than the previous one (`last`).
func CheckRestoration(
	root *x509.Certificate, r *Restored, last, records uint64, tree [32]byte,
) error {
	switch {
	case r.Number <= last:
		return fmt.Errorf("restore number %d is not greater than the previous restore number %d",
			r.Number, last)
	case r.Records != records || r.Root != tree:
		return errors.New("the restore was signed for a different log")
	}
	return r.Verify(root)
}

// restore checks a Restored record, and replaces all coordinators with the one that the record
// names. It does not end the rounds that were open in the backup, because separate RoundAbandoned
// records do that.
func (h *history) restore(r *Restored) error {
	err := CheckRestoration(h.root, r, h.restored, uint64(len(h.before)), rootOf(h.before))
	if err != nil {
		return fmt.Errorf("restore of the federation: %w", err)
	}
	for name, chain := range h.voters {
		h.revokedCerts[seal.Fingerprint(chain[0])] = true
		if issuer, ok := h.issuers[name]; ok {
			h.revokedCerts[seal.Fingerprint(issuer)] = true
		}
	}
	c := r.Coordinator
	if h.revokedCerts[seal.Fingerprint(c.Chain[0])] || h.revokedCerts[seal.Fingerprint(r.Issuer)] {
		return fmt.Errorf("the federation was restored by coordinator %s with a revoked certificate",
			c.Name)
	}
	clear(h.voters)
	clear(h.keys)
	clear(h.issuers)
	clear(h.epochs)
	clear(h.joins)
	keys, err := Issued(c.Chain, r.Issuer)
	if err != nil {
		return err
	}
	h.keys[c.Name], h.voters[c.Name], h.issuers[c.Name] = keys.Key, c.Chain, r.Issuer
	h.restored = r.Number
	h.forgetAfterRestore()
	return nil
}

// nextAttempt returns the number of a job's next attempt.
func (h *history) nextAttempt(j *jobHistory) uint32 {
	return max(j.lastAttempt, uint32(NumbersAfter(h.restored))) + 1
}

// nextRelease returns the number of a model's next release.
func (h *history) nextRelease(model string) uint64 {
	return max(h.models[model], NumbersAfter(h.restored)) + 1
}
