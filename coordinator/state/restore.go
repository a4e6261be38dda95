package state

import (
	"crypto/x509"
	"fmt"
	"maps"
	"slices"

	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Restoration records the times that the federation was restored from a backup.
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

// LostIn is for an attempt number that is not in the log. If the attempt was lost because the
// federation was restored from a backup, LostIn returns the number of that restore. Otherwise it
// returns 0, and the attempt may still be opened later.
func (s *State) LostIn(attempt uint32) uint64 {
	for _, number := range s.Restored.Numbers {
		if number > audit.RestoreOf(attempt) {
			return number
		}
	}
	return 0
}

// restoreCluster replaces all coordinators with a single new one, as authorised by the root's
// signature. Updates encrypted to the lost coordinators can no longer be decrypted, so open rounds
// are abandoned. Later attempts and releases get higher numbers than any that nodes may have seen.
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
	t.record(r)
	for _, name := range slices.Sorted(maps.Keys(t.Jobs)) {
		if err := t.restoreJob(name, r.Number); err != nil {
			return err
		}
	}
	return nil
}

// restoreJob abandons a job's open round without counting it as a failed attempt. New attempts get
// higher numbers than any that nodes may have seen. The reason is stored in the state and the audit
// log, so its text must not be reworded.
func (t *transition) restoreJob(name string, restore uint64) error {
	j, err := t.editJob(name)
	if err != nil {
		return err
	}
	j.dropApproval() // an officer may have halted the job after the backup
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
