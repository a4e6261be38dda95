package rounds

import (
	"fmt"
	"slices"
	"sync"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Participation counts the training rounds of each node by reading the audit log. Each call to
// Counts continues from the last record read.
type Participation struct {
	mu       sync.Mutex               // guards the fields below
	read     uint64                   // number of records read so far
	enrolled map[string]uint64        // index of each node's first enrolment record
	counted  map[attempt.ID][]string  // accepted nodes of each training round that is still open
	closed   map[string]*closedRounds // keyed by the job's node filter (its "where" setting)
}

// closedRounds lists the closed training rounds of all jobs that have the same node filter (the
// "where" setting). Rounds are identified by the index of their audit record, in ascending order.
type closedRounds struct {
	spec         *choirv1.JobSpec
	records      []uint64
	participated map[string]uint64 // number of rounds that included each node's update
}

// Counts returns two numbers for each node: the training rounds in which it participated (took),
// and the rounds that it could have joined since its enrolment (all). The second number includes
// the first, even if the node has since been revoked or relabelled.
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
		return // the job was deleted, so its eligible nodes are unknown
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
