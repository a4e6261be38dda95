package state

import (
	"fmt"
	"maps"
	"slices"
)

// CheckRemoval refuses to remove the last coordinator that can open the shares of a round that is
// being unmasked. Such a round cannot be tried again, and might wait for ever.
func (s *State) CheckRemoval(coordinator string) error {
	for _, job := range slices.Sorted(maps.Keys(s.Jobs)) {
		r := s.Jobs[job].Active()
		if r == nil || r.Masks == nil || r.Phase != PhaseCharged {
			continue
		}
		if keys := s.RoundKeys(r); len(keys) == 1 && keys[0].Coordinator == coordinator {
			return fmt.Errorf("%w: only %s can unmask round %d of job %s; try again when that round "+
				"is over, or end it: choir job stop %[4]s", ErrState, coordinator, r.Number, job)
		}
	}
	return nil
}
