package rounds

import (
	"fmt"
	"slices"
	"sync"

	"choir.example/coordinator/internal/attempt"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Participation counts the training rounds of each node by reading the audit log. Each call to
// Counts continues from the last record read.
type Participation struct {
	mu   sync.Mutex // guards the fields below
	read uint64     // number of audit records read so far
	// enrolled maps each node to the index of the audit record of its first enrolment.
	enrolled map[string]uint64
	// The counted field maps each open training attempt to the nodes whose updates it has accepted.
	counted map[attempt.ID][]string
	// closed holds the closed training rounds, grouped by their job's node filter (its "where"
	// setting).
	closed map[string]*closedRounds
}

// closedRounds lists the closed training rounds of all jobs that have the same node filter (the
// "where" setting). Rounds are identified by the index of their audit record, in ascending order.
type closedRounds struct {
	spec    *choirv1.JobSpec
	records []uint64
	// participated maps each node to the number of these rounds that included its update.
	participated map[string]uint64
}

// Counts returns two maps, both keyed by node name. The first gives the number of training rounds
// in which the node participated. The second gives the number of rounds for which it has been
// eligible since its enrolment. A round in which the node participated is always included in both,
// even if the node has since been revoked or its labels have changed.
func (t *Participation) Counts(s *state.State) (took, all map[string]uint64, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.enrolled == nil {
		t.enrolled, t.counted, t.closed = map[string]uint64{}, map[attempt.ID][]string{},
			map[string]*closedRounds{}
	}
	for ; t.read < s.Log.Size(); t.read++ {
		r, err := audit.Decode(s.Log.Record(t.read))
		if err != nil {
			return nil, nil, fmt.Errorf("record %d: %w", t.read, err)
		}
		t.countRecord(s, r)
	}
	took, all = map[string]uint64{}, map[string]uint64{}
	for name, n := range s.Nodes {
		for _, c := range t.closed {
			could := c.participated[name]
			if n.May(c.spec) {
				before, _ := slices.BinarySearch(c.records, t.enrolled[name])
				could = uint64(len(c.records) - before)
			}
			took[name] += c.participated[name]
			all[name] += could
		}
	}
	return took, all, nil
}

// countRecord updates the counts with one audit record.
func (t *Participation) countRecord(s *state.State, r audit.Record) {
	switch r := r.(type) {
	case *audit.Enrolled:
		if _, again := t.enrolled[r.Node]; !again {
			t.enrolled[r.Node] = t.read
		}
	case *audit.RoundOpened:
		if choirv1.RoundKind(r.RoundKind) == choirv1.RoundKind_ROUND_KIND_TRAIN {
			t.counted[attempt.ID{Job: r.Job, Round: r.Round, Number: r.Attempt}] = []string{}
		}
	case *audit.BatchAccepted:
		key := attempt.ID{Job: r.Job, Round: r.Round, Number: r.Attempt}
		for _, a := range r.Accepted {
			if t.counted[key] != nil {
				t.counted[key] = append(t.counted[key], a.Node)
			}
		}
	case *audit.GroupsCounted:
		if key := (attempt.ID{Job: r.Job, Round: r.Round, Number: r.Attempt}); t.counted[key] != nil {
			t.counted[key] = slices.DeleteFunc(t.counted[key], func(node string) bool {
				_, leftOut := slices.BinarySearch(r.LeftOut, node)
				return leftOut
			})
		}
	case *audit.RoundAbandoned:
		delete(t.counted, attempt.ID{Job: r.Job, Round: r.Round, Number: r.Attempt})
	case *audit.RoundClosed:
		t.close(s, attempt.ID{Job: r.Job, Round: r.Round, Number: r.Attempt})
	}
}

func (t *Participation) close(s *state.State, key attempt.ID) {
	nodes, training := t.counted[key]
	if !training {
		return
	}
	delete(t.counted, key)
	j, ok := s.Jobs[key.Job]
	if !ok {
		// The job has been deleted, so it is unknown which nodes were eligible for this round. Do
		// not count the round.
		return
	}
	if j.Declared().Devices {
		return // no shop could have participated
	}
	spec := j.MustSpec()
	if t.closed[formatWhere(spec)] == nil {
		t.closed[formatWhere(spec)] = &closedRounds{spec: &choirv1.JobSpec{Where: spec.Where},
			participated: map[string]uint64{}}
	}
	c := t.closed[formatWhere(spec)]
	c.records = append(c.records, t.read)
	for _, name := range nodes {
		c.participated[name]++
	}
}
