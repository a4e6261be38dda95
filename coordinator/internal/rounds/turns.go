package rounds

import (
	"maps"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/internal/presence"
	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// A round can take a second, while a device stays online for a minute. The few devices that are
// online would then train all rounds among themselves. So a device that has trained rests until a
// part of the fleet has had its turn. The rest has a time limit, because many enrolled devices
// never return.
const (
	restingShare = 4 // at most one device in this many is resting
	maxRest      = 10 * time.Minute
)

// turns remembers which devices are resting. A new leader starts with none.
type turns struct {
	mu      sync.Mutex // guards resting
	resting map[turnKey]rest
}

type turnKey struct{ job, device string }

// rest lasts until a round or a time, whichever comes first.
type rest struct {
	round uint64
	until time.Time
}

// note starts the rest of the devices that a round has taken.
func (t *turns) note(s *state.State, job string, r *state.Round, devices []string, now time.Time) {
	if r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN || r.Goal == jobspec.AllDevices {
		return
	}
	if rounds := uint64(s.DeviceCount()) / uint64(restingShare*r.Goal); rounds > 0 {
		t.begin(job, devices, rest{r.Number + rounds, now.Add(maxRest)}, now)
	}
}

func (t *turns) begin(job string, devices []string, until rest, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.resting == nil {
		t.resting = map[turnKey]rest{}
	}
	maps.DeleteFunc(t.resting, func(_ turnKey, r rest) bool { return now.After(r.until) })
	for _, name := range devices {
		t.resting[turnKey{job, name}] = until
	}
}

func (t *turns) isResting(key *choirv1.RoundKey, device string, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.resting[turnKey{key.Job, device}]
	return key.Round <= r.round && now.Before(r.until)
}

// freeDevices returns the sorted names of the online devices that a round may take now.
func (rs *Rounds) freeDevices(
	s *state.State, spec *choirv1.JobSpec, key *choirv1.RoundKey, kind choirv1.RoundKind,
	all presence.Statuses,
) (free []string) {
	j, now := s.Jobs[key.Job], rs.Config.Now()
	takesTurns := kind == choirv1.RoundKind_ROUND_KIND_TRAIN &&
		j.Declared().DeviceGoal(spec, kind, key.Round) < jobspec.AllDevices
	for name, one := range all {
		switch {
		case !one.Present() || one.Working == key.Job || exclusionReason(spec, one) != nil:
		case takesTurns && rs.turns.isResting(key, name, now), rs.exhausted.isResting(key, name, now):
		case rs.Config.Available != nil && !rs.Config.Available(key.Job, key.Round, name):
		case s.MayAdmit(j, spec, key.Round, name):
			free = append(free, name)
		}
	}
	slices.Sort(free)
	return free
}

// planDevices completes the plan of a device job's round, and reports whether the round can open.
// A masked round waits for its goal to be online together, and after the job's `wait` for its
// minimum cohort. Other rounds open at once.
func (rs *Rounds) planDevices(
	s *state.State, spec *choirv1.JobSpec, open *choirv1.OpenRound, all presence.Statuses,
	waited time.Duration,
) bool {
	d := s.Jobs[spec.Name].Declared()
	if d.ChecksIn() {
		return true
	}
	if waited < deviceRetryDelay(s.Jobs[spec.Name]) {
		return false
	}
	free := rs.freeDevices(s, spec, open.Key, open.Kind, all)
	open.Devices = fedavg.Cohort(open.Seed, free, min(state.Invite(spec), maxAdmission))
	return len(free) >= int(d.DeviceGoal(spec, open.Kind, open.Key.Round)) ||
		len(free) >= int(spec.MinimumCohort) && waited >= time.Duration(spec.WaitMs)*time.Millisecond
}
