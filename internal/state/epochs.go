package state

import "slices"

// When a round opens, it records each coordinator's newest epoch key, and nodes encrypt the round's
// updates to those keys. When a coordinator announces a new key, the state keeps the old one until
// every round that uses it has ended. The coordinator then destroys the old private key, so that
// intercepted updates can never be decrypted later (forward secrecy).

// NamedKey is a coordinator's epoch key together with the certificate chain needed to verify its
// signature.
type NamedKey struct {
	Coordinator string
	Chain       [][]byte
	EpochKey
}

// newestEpochs returns the number of each coordinator's newest epoch key, by coordinator name. It
// omits coordinators that have not announced a key yet.
func (s *State) newestEpochs() map[string]uint64 {
	var out map[string]uint64
	for _, c := range s.Coordinators {
		if c.Epoch.Recipient != "" {
			out = put(out, c.Name, c.Epoch.Epoch)
		}
	}
	return out
}

// RoundKeys returns the epoch keys to which an open round's updates are encrypted, in the order of
// s.Coordinators. The keys are chosen when the round opens. RoundKeys omits the keys of
// coordinators that have since been removed. If the round opened before any key was announced,
// RoundKeys returns each coordinator's newest key.
func (s *State) RoundKeys(r *Round) []NamedKey {
	named := r.Epochs
	if len(named) == 0 {
		named = s.newestEpochs()
	}
	var out []NamedKey
	for _, c := range s.Coordinators {
		for _, k := range append(slices.Clone(c.Epochs), c.Epoch) {
			if epoch, ok := named[c.Name]; ok && k.Epoch == epoch {
				out = append(out, NamedKey{Coordinator: c.Name, Chain: s.Shown(c), EpochKey: k})
			}
		}
	}
	return out
}

// NeedsEpoch reports whether a coordinator must keep the private key for the given epoch. This is
// true for the coordinator's newest announced key, and for any key to which an open round's updates
// are encrypted. It is false for a key that has not been announced yet.
func (s *State) NeedsEpoch(coordinator string, epoch uint64) bool {
	c, ok := s.Coordinator(coordinator)
	return ok && (c.Epoch.Epoch == epoch || s.epochInUse(coordinator, epoch))
}

// epochInUse reports whether any open round encrypts its updates to the given epoch key of a
// coordinator.
func (s *State) epochInUse(coordinator string, epoch uint64) bool {
	for _, j := range s.Jobs {
		r := j.Active()
		if r == nil {
			continue
		}
		if e, ok := r.Epochs[coordinator]; ok && e == epoch {
			return true
		}
	}
	return false
}

// forgetEpochs removes superseded epoch keys that no open round uses.
func (t *transition) forgetEpochs() {
	for i, c := range t.Coordinators {
		old := func(k EpochKey) bool { return !t.epochInUse(c.Name, k.Epoch) }
		if !slices.ContainsFunc(c.Epochs, old) {
			continue
		}
		t.Coordinators = slices.Clone(t.Coordinators)
		t.Coordinators[i].Epochs = slices.DeleteFunc(slices.Clone(c.Epochs), old)
		if len(t.Coordinators[i].Epochs) == 0 {
			t.Coordinators[i].Epochs = nil
		}
	}
}

// dropEpochsOf is called when a coordinator is removed. It deletes the coordinator's epoch key from
// all open rounds. Otherwise a new coordinator that joins under the same name would be assumed to
// have that key.
func (t *transition) dropEpochsOf(coordinator string) {
	for name, old := range t.Jobs {
		r := old.Active()
		if r == nil || r.Epochs[coordinator] == 0 {
			continue
		}
		j := *old
		t.Jobs = put(t.Jobs, name, &j)
		edited := j.editLastRound()
		edited.Epochs = without(r.Epochs, coordinator)
	}
}
