package audit

import (
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"choir.example/internal/encoding/canon"
	"choir.example/privacy/seal"
)

// A federation that lost all its coordinators continues from a backup. Running nodes may have seen
// more than the backup contains, and they reject numbers that they have already seen. So each
// restore skips ahead: after restore N, attempts and releases count from N·1,000,000, and entries
// of raft's log, which number the rosters, from N·10¹². This suffices as long as there are fewer
// than a million attempts at a round, a million releases of a model, and 10¹² log entries between
// two restores. At one attempt a second and ten thousand entries a second, that is 11 days in the
// same round, and three years. Rounds keep their numbers, since a higher attempt is enough to tell
// them apart.
const (
	numbersStep = 1_000_000
	entriesStep = 1_000_000_000_000

	// MaxRestores keeps the numbers of attempts within 32 bits.
	MaxRestores = 4000
)

// NumbersAfter is the number after which attempts and releases count following a restore; 0 without
// one.
func NumbersAfter(restore uint64) uint64 { return restore * numbersStep }

// EntryOf is the log index that stands for a restore.
func EntryOf(restore uint64) uint64 { return restore * entriesStep }

// RestoreBefore is the number of the last restore up to a log entry, 0 if there was none.
func RestoreBefore(entry uint64) uint64 { return entry / entriesStep }

// RestoreOf is the number of the last restore before an attempt, 0 if there was none.
func RestoreOf(attempt uint32) uint64 { return uint64(attempt) / numbersStep }

// Restored is the root's signed statement that all coordinators were lost and that a new one
// continues from a backup. Records after those in the backup are lost. Nodes also accept it as a
// roster.
type Restored struct {
	Cluster     string
	Number      uint64   // number of the restore, higher than any before
	Records     uint64   // number of records in the backup's log
	Root        [32]byte // root of the tree over them
	Coordinator Coordinator
	Issuer      []byte // its issuing certificate, DER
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

// Roster returns the roster after the restore. Only the root signed it.
func (r *Restored) Roster() Roster {
	return Roster{Cluster: r.Cluster, Version: EntryOf(r.Number),
		Coordinators: []Coordinator{r.Coordinator}}
}

// Verify checks that the federation's root signed the record, and certified the coordinator in it
// at that time.
func (r *Restored) Verify(root *x509.Certificate) error {
	if err := seal.VerifyRestoration(root, r.Message(), r.Signature); err != nil {
		return err
	}
	if r.Cluster != root.Subject.CommonName {
		return fmt.Errorf("restoration of federation %q, not %q", r.Cluster, root.Subject.CommonName)
	}
	if r.Number == 0 || r.Number > MaxRestores {
		return fmt.Errorf("restore %d, want 1 to %d", r.Number, MaxRestores)
	}
	c := r.Coordinator
	keys, err := Issued(c.Chain, r.Issuer)
	if err != nil {
		return err
	}
	return CheckRenewal(root, Certified{c.Name, c.Chain, r.Issuer}, keys, time.UnixMilli(r.TimeMS))
}

// CheckRestoration checks that the root authorised the restore of exactly this log, with a higher
// number than the last restore.
func CheckRestoration(
	root *x509.Certificate, r *Restored, last, records uint64, tree [32]byte,
) error {
	switch {
	case r.Number <= last:
		return fmt.Errorf("restore %d does not follow restore %d", r.Number, last)
	case r.Records != records || r.Root != tree:
		return errors.New("it is for another log")
	}
	return r.Verify(root)
}

// restore replaces all coordinators by the new one. Open rounds are abandoned by separate records.
func (h *history) restore(r *Restored) error {
	err := CheckRestoration(h.root, r, h.restored, uint64(len(h.before)), rootOf(h.before))
	if err != nil {
		return fmt.Errorf("the federation was restored: %w", err)
	}
	for name, chain := range h.voters {
		h.revokedCerts[seal.Fingerprint(chain[0])] = true
		if issuer, ok := h.issuers[name]; ok {
			h.revokedCerts[seal.Fingerprint(issuer)] = true
		}
	}
	c := r.Coordinator
	if h.revokedCerts[seal.Fingerprint(c.Chain[0])] || h.revokedCerts[seal.Fingerprint(r.Issuer)] {
		return fmt.Errorf("the federation was restored by coordinator %s with a certificate that was revoked", c.Name)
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
