package state

import (
	"maps"
	"slices"

	"choir.example/internal/job/capability"
)

// NeededCode returns the sorted digests of the trainer code that unfinished jobs and undeleted
// releases name. It includes "" if such a release may need a trainer, but names no code.
func (s *State) NeededCode() []string {
	needed := map[string]bool{}
	for _, j := range s.Jobs {
		if code := j.Declared().Code; code != "" && !j.Ended() {
			needed[code] = true
		}
	}
	for _, releases := range s.Releases {
		for _, r := range releases {
			j := s.Jobs[r.Job]
			mayNeed := r.Code != "" || j == nil || j.Declared().Family.Has(capability.Trainer)
			if mayNeed && !r.Deleted {
				needed[r.Code] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(needed))
}
