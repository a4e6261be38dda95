package state

import (
	"crypto/x509"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Restoration is the history of the federation's restores from backup.
type Restoration struct {
	Numbers []uint64 // sequence numbers of all restores, ascending
	// Record is the audit record of the last restore. Nodes verify it before they accept the new
	// coordinator.
	Record []byte
}

// number returns the sequence number of the last restore, or 0 if there was none.
func (r Restoration) number() uint64 {
	if len(r.Numbers) == 0 {
		return 0
	}
	return r.Numbers[len(r.Numbers)-1]
}

// LostIn takes the number of an attempt that is missing from the log. If the attempt was lost in a
// restore from backup, LostIn returns that restore's sequence number. Otherwise it returns 0, and
// the attempt may still be opened later.
func (s *State) LostIn(attempt uint32) uint64 {
	for _, number := range s.Restored.Numbers {
		if number > audit.RestoreOf(attempt) {
			return number
		}
	}
	return 0
}

// restoreCluster completes a restore from backup by replacing all coordinators with a single new
// one. The command must be signed with the federation's root key.
//
// Open rounds are abandoned, because their updates were encrypted to the lost coordinators. Attempt
// and release numbers jump ahead, so that they cannot collide with numbers that nodes saw after the
// backup was made.
func (t *transition) restoreCluster(c *choirv1.RestoreCluster) error {
	record, err := audit.Decode(c.Record)
	r, ok := record.(*audit.Restored)
	if err != nil || !ok {
		return fmt.Errorf("%w: the record is not a valid restore record", ErrFormat)
	}
	root, err := x509.ParseCertificate(t.Root)
	if err != nil {
		return fmt.Errorf("root certificate: %w", err)
	}
	if err := audit.CheckRestoration(root, r, t.Restored.number(), t.Log.Size(),
		t.Log.Root()); err != nil {
		return fmt.Errorf("restore federation %s: %w", t.Cluster, err)
	}
	if t.index != audit.EntryOf(r.Number) {
		return fmt.Errorf("%w: restore %d must be log entry %d, but is entry %d",
			ErrFormat, r.Number, audit.EntryOf(r.Number), t.index)
	}
	for _, v := range t.Coordinators {
		t.dropEpochsOf(v.Name)
		t.revokeCertificates(v)
	}
	own := Coordinator{Name: r.Coordinator.Name, Address: r.Coordinator.Address,
		Chain: r.Coordinator.Chain, Issuer: r.Issuer}
	if t.Revoked[seal.Fingerprint(own.Chain[0])] || t.Revoked[seal.Fingerprint(own.Issuer)] {
		return fmt.Errorf("certificate of coordinator %s: %w", own.Name, seal.ErrRevoked)
	}
	t.Coordinators, t.Voters, t.Joins = []Coordinator{own}, t.index, nil
	t.Restored = Restoration{Numbers: append(slices.Clone(t.Restored.Numbers), r.Number),
		Record: c.Record}
	// A token may have been used or revoked after the backup was made.
	if protocol.RestoredTokens.In(t.Speaks()) {
		t.revokeUnusedTokens()
	}
	t.record(r)
	for _, name := range slices.Sorted(maps.Keys(t.Jobs)) {
		if err := t.restoreJob(name, r.Number); err != nil {
			return err
		}
	}
	return nil
}

// restoreJob updates one job after a restore from backup. It abandons the job's open round, without
// counting a failed attempt. It also skips all attempt numbers that nodes may have seen before the
// restore.
//
// Do not reword the reason for abandoning the round. That text is stored in the state and the audit
// log.
func (t *transition) restoreJob(name string, restore uint64) error {
	j, err := t.editJob(name)
	if err != nil {
		return err
	}
	// Require a new approval. An officer may have halted the job after the backup was made, and
	// that decision would be lost.
	j.dropApproval()
	t.writeOff(j)
	if r := j.Active(); r != nil {
		j.Forgiven = r.Attempt
		err = t.abandonRound(&choirv1.AbandonRound{Key: r.Key(name), Term: r.Term,
			Reason: fmt.Sprintf("lost in restore %d", restore)})
		if err != nil {
			return err
		}
		if j, err = t.editJob(name); err != nil {
			return err
		}
	}
	j.Past = uint32(audit.NumbersAfter(restore))
	return nil
}

// revokeCertificates revokes a former coordinator's certificates. The coordinator can then rejoin
// only with new certificates from the root.
func (t *transition) revokeCertificates(gone Coordinator) {
	t.Revoked = put(t.Revoked, seal.Fingerprint(gone.Chain[0]), true)
	if len(gone.Issuer) > 0 {
		t.Revoked = put(t.Revoked, seal.Fingerprint(gone.Issuer), true)
	}
}

// nextRelease returns the version for a model's next release.
func (s *State) nextRelease(model string) uint64 {
	newest, _ := s.Release(model, 0)
	return max(newest.Version, audit.NumbersAfter(s.Restored.number())) + 1
}
