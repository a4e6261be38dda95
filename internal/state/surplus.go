package state

import (
	"slices"

	"choir.example/internal/protocol"
)

// Surplus returns the versions of a model that exceed their job's keep_releases and that nothing in
// the state needs, newest first. Withheld releases are counted separately, so that they displace no
// published one. Apply depends on these rules.
func (s *State) Surplus(model string) (versions []uint64) {
	type group struct {
		job      string
		withheld bool
	}
	counts := map[group]uint32{}
	for _, r := range slices.Backward(s.Releases[model]) {
		j := s.Jobs[r.Job]
		if r.Deleted || j == nil || j.Routine.KeepReleases == 0 {
			continue
		}
		g := group{r.Job, r.Withheld() != ""}
		counts[g]++
		if counts[g] > j.Routine.KeepReleases {
			versions = append(versions, r.Version)
		}
	}
	if versions == nil {
		return nil
	}
	needed := s.neededReleases(model)
	return slices.DeleteFunc(versions, func(v uint64) bool { return needed[v] })
}

// neededReleases returns the versions of a model that nodes are offered, that would replace those
// in a rollback or recall, or that a job starts from or must outperform.
func (s *State) neededReleases(model string) map[uint64]bool {
	needed, all := map[uint64]bool{}, s.Releases[model]
	for speaks := s.oldestServed(); speaks <= s.Speaks(); speaks++ {
		for _, inCanary := range []bool{true, false} {
			offered, ok := s.newest(model, func(r Release) bool {
				return !r.Deleted && protocol.Of(r.Protocol) <= speaks && (inCanary || !r.IsCanary())
			})
			if !ok {
				continue
			}
			original := slices.IndexFunc(all,
				func(r Release) bool { return r.Variants[0].Blob == offered.Variants[0].Blob })
			afterRecall, _ := (&transition{State: s}).replacement(model, all[original].Version, speaks)
			target, _ := s.RollbackTarget(offered)
			needed[offered.Version], needed[afterRecall.Version], needed[target.Version] = true, true, true
		}
	}
	for _, j := range s.Jobs {
		if j.State == JobFinished || j.Final != "" {
			continue
		}
		if start := j.MustSpec().Start; start.GetModel() == model {
			needed[start.Version] = true
		}
		for _, r := range all {
			if r.Variants[0].Blob == j.Served {
				needed[r.Version] = true
			}
		}
	}
	return needed
}

// The values of protocol.Floor in versions 7 and 8. Their logs must replay alike after the floor has
// moved.
const (
	floorOfV7 = 6
	floorOfV8 = 7
)

// oldestServed returns the oldest protocol version of the nodes for which releases are kept.
func (s *State) oldestServed() uint32 {
	switch {
	case protocol.SurplusFromSeven.In(s.Speaks()):
		return floorOfV8
	case protocol.SurplusFromFloor.In(s.Speaks()):
		return floorOfV7
	}
	return protocol.Oldest
}

// RollbackTarget returns the release to suggest for a rollback from r. This is the newest earlier
// release that is still available and has a different model file. Apply depends on this rule.
func (s *State) RollbackTarget(r Release) (Release, bool) {
	before := r.Version
	if r.IsRollback() {
		before = r.From
	}
	return s.newest(r.Model, func(old Release) bool {
		return old.Version < before && !old.Deleted && old.Variants[0].Blob != r.Variants[0].Blob
	})
}
