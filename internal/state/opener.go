package state

import (
	"fmt"
	"maps"
	"slices"
)

// CheckRemoval returns an error if a coordinator cannot be removed yet, because it is the only one
// that can decrypt the secret shares of a round that is being unmasked. A round cannot be retried
// once unmasking has started, so without that coordinator it might never finish.
func (s *State) CheckRemoval(coordinator string) error {
	for _, job := range slices.Sorted(maps.Keys(s.Jobs)) {
		r := s.Jobs[job].Active()
		if r == nil || r.Masks == nil || r.Phase != PhaseCharged {
			continue
		}
		if keys := s.RoundKeys(r); len(keys) == 1 && keys[0].Coordinator == coordinator {
			return fmt.Errorf("%w: only %s can unmask round %d of job %s; try again when that round has "+
				"ended, or end the round with choir job stop %[4]s", ErrState, coordinator, r.Number, job)
		}
	}
	return nil
}
