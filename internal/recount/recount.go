// Package recount verifies independently that a federation counted each accepted update exactly
// once. It takes the nodes' receipts and the payloads that they signed, sums the payloads again,
// and compares the sums with the audit records. It does not depend on coordinators or their state,
// and shares only the definition of a sum with them.
//
//	tally := recount.Recount(held, records)
//	if !tally.OK() { … tally.Problems … }
//
// Masked payloads cannot be checked in this way. For masked rounds, use a Collector, which also
// records the updates before they are masked and sums those instead.
//
// The package does not verify signatures; packages privacy/seal and privacy/audit do that.
package recount

import (
	"fmt"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/tiles"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

// Held is a node's record of an update: a coordinator's receipt, and the payload that the receipt
// confirms.
type Held struct {
	Receipt audit.Receipt
	Payload []byte
}

// Tally is the result of a recount.
type Tally struct {
	Rounds   int // closed rounds that were recounted
	Receipts int // receipts held by nodes, excluding those for abandoned attempts
	Counted  int // updates counted in the recounted rounds, according to the audit records
	Lost     int // receipts whose update was not counted
	// The Twice field counts duplicate updates. An update is a duplicate if the audit log has
	// already counted one from the same node in the same attempt.
	Twice    int
	Problems []string
	// LeftOut is the number of accepted updates that are missing from their round's sum, because
	// their group was never unmasked. Counted includes these updates.
	LeftOut int
}

// OK reports whether the recount found no problems. Every update with a receipt was then counted
// exactly once, and the recorded sum of each closed round equals the sum of its updates.
func (t Tally) OK() bool { return t.Lost == 0 && t.Twice == 0 && len(t.Problems) == 0 }

type attemptKey struct {
	job     string
	round   uint64
	attempt uint32
}

// attemptRecords holds the audit records of an attempt.
type attemptRecords struct {
	counted   map[[32]byte]int // how often each update was counted, by digest
	nodes     map[string]int
	closed    *audit.RoundClosed
	abandoned bool
	maskedAttempt
}

// Recount checks the audit records against the updates for which nodes have receipts. For each
// round, it sums the payloads of those updates, and compares the result with the recorded sum.
func Recount(held []Held, records []audit.Record) Tally {
	return (&Collector{held: held}).Recount(records)
}

// Recount is like the package-level Recount function, but uses everything that k has collected so
// far.
func (k *Collector) Recount(records []audit.Record) Tally {
	k.mu.Lock()
	defer k.mu.Unlock()
	rounds := map[attemptKey]*attemptRecords{}
	var order []attemptKey
	at := func(a attemptKey) *attemptRecords {
		if rounds[a] == nil {
			rounds[a] = &attemptRecords{counted: map[[32]byte]int{}, nodes: map[string]int{}}
			order = append(order, a)
		}
		return rounds[a]
	}
	readRecords(records, at)
	mine := map[attemptKey][]Held{}
	for _, h := range dedupeReceipts(k.held) {
		a := attemptKey{h.Receipt.Job, h.Receipt.Round, h.Receipt.Attempt}
		at(a)
		mine[a] = append(mine[a], h)
	}
	var t Tally
	last := map[string]*maskedAttempt{} // last closed round, by job
	for _, a := range order {
		switch r := rounds[a]; {
		case r.closed != nil:
			r.before, last[a.job] = last[a.job], &r.maskedAttempt
			t.recountRound(k, a, r, mine[a])
		// This attempt has accepted updates but never closed. That is a problem unless the attempt
		// was abandoned, because the updates of an abandoned attempt are not meant to be counted.
		case !r.abandoned && len(mine[a])+len(r.counted) > 0:
			t.Receipts += len(mine[a])
			t.Lost += len(mine[a])
			t.addProblem(a, fmt.Errorf("nodes hold %d receipts, but the audit log does not show that the "+
				"attempt was closed or abandoned",
				len(mine[a])))
		}
	}
	return t
}

// readRecords groups the audit records by attempt. For each record, it calls the `at` callback to
// get the attempt's attemptRecords, and stores the record there.
func readRecords(records []audit.Record, at func(attemptKey) *attemptRecords) {
	// Track each job's latest run plan and the number of changes to its spec so far, keyed by job
	// name.
	runs, updated := map[string]audit.RunPlanned{}, map[string]int{}
	for _, r := range records {
		switch r := r.(type) {
		case *audit.RunPlanned:
			runs[r.Job] = *r
		case *audit.UpdateSettled:
			if !r.Withdrawn {
				updated[r.Job]++
			}
		case *audit.RoundOpened:
			x := at(attemptKey{r.Job, r.Round, r.Attempt})
			x.opened, x.run, x.updated = r, runs[r.Job], updated[r.Job]
		case *audit.RoundSteps:
			x := at(attemptKey{r.Job, r.Round, r.Attempt})
			for _, step := range r.Steps {
				x.steps = append(x.steps, int32(step))
			}
		case *audit.GroupsFixed:
			at(attemptKey{r.Job, r.Round, r.Attempt}).fixed = r
		case *audit.SharersFixed:
			at(attemptKey{r.Job, r.Round, r.Attempt}).sharers = r
		case *audit.GroupsConfirmed:
			at(attemptKey{r.Job, r.Round, r.Attempt}).confirmed = r
		case *audit.GroupsCounted:
			at(attemptKey{r.Job, r.Round, r.Attempt}).summed = r
		case *audit.Charged:
			at(attemptKey{r.Job, r.Round, r.Attempt}).charges++
		case *audit.BatchAccepted:
			x := at(attemptKey{r.Job, r.Round, r.Attempt})
			for _, u := range r.Accepted {
				x.counted[u.Update]++
				x.nodes[u.Node]++
			}
		case *audit.RoundClosed:
			at(attemptKey{r.Job, r.Round, r.Attempt}).closed = r
		case *audit.RoundAbandoned:
			at(attemptKey{r.Job, r.Round, r.Attempt}).abandoned = true
		}
	}
}

// recountRound recounts a closed round.
func (t *Tally) recountRound(k *Collector, a attemptKey, r *attemptRecords, held []Held) {
	t.Rounds++
	for _, n := range r.nodes {
		t.Counted += n
		t.Twice += n - 1
	}
	t.Receipts += len(held)
	sum, leftOut, err := k.sum(a, r, held)
	if err != nil {
		t.addProblem(a, err)
		return
	}
	t.LeftOut += leftOut
	for _, h := range held {
		if r.counted[h.Receipt.Update] == 0 {
			t.Lost++
			t.addProblem(a, fmt.Errorf("node %s holds a receipt, but its update was not counted",
				h.Receipt.Node))
		}
	}
	switch {
	case len(held) != len(r.counted):
		t.addProblem(a, fmt.Errorf("%d updates were counted, but nodes hold %d receipts", len(r.counted),
			len(held)))
	case sum.Count != int64(r.closed.Count) || sum.Weight != r.closed.Weight:
		t.addProblem(a, fmt.Errorf("the round closed with %d updates of total weight %d, but the "+
			"receipts cover %d updates of total weight %d",
			r.closed.Count, r.closed.Weight, sum.Count, sum.Weight))
	case sum.Digest() != r.closed.Sum:
		t.addProblem(a, fmt.Errorf("the committed sum differs from the sum of the updates for which "+
			"nodes hold receipts"))
	}
}

func (t *Tally) addProblem(a attemptKey, err error) {
	t.Problems = append(t.Problems,
		fmt.Sprintf("job %s round %d attempt %d: %v", a.job, a.round, a.attempt, err))
}

// dedupeReceipts drops repeated receipts for the same update.
func dedupeReceipts(held []Held) []Held {
	// The digest alone identifies an update, because the hashed payload includes the attempt.
	seen := map[[32]byte]bool{}
	return slices.DeleteFunc(slices.Clone(held), func(h Held) bool {
		duplicate := seen[h.Receipt.Update]
		seen[h.Receipt.Update] = true
		return duplicate
	})
}

// sum returns the sum of the payloads, after checking that each payload matches its receipt.
func (k *Collector) sum(
	a attemptKey, r *attemptRecords, held []Held,
) (_ *fedavg.Sum, leftOut int, err error) {
	for _, h := range held {
		p, _, err := updatecodec.ReadHeader(h.Payload)
		if err != nil {
			return nil, 0, err
		}
		if seal.UpdateDigest(h.Payload) != h.Receipt.Update || p.Node != h.Receipt.Node ||
			p.Job != a.job || p.Round != a.round || p.Attempt != a.attempt {
			return nil, 0, fmt.Errorf("the receipt of node %s does not match its payload or this attempt",
				h.Receipt.Node)
		}
	}
	if r.fixed != nil {
		return k.maskedSum(a, r, held)
	}
	sum, err := sumPayloads(held)
	return sum, 0, err
}

// sumPayloads sums unmasked payloads.
func sumPayloads(held []Held) (*fedavg.Sum, error) {
	sum := &fedavg.Sum{}
	for i, h := range held {
		p, err := fedavg.DecodePayload(h.Payload)
		if err != nil {
			return nil, err
		}
		if i == 0 {
			sum = fedavg.NewSum(shapeOf(p))
			if p.Tiles != nil {
				sum.Tiles = tiles.NewSum(len(p.Tiles))
			}
		}
		// In an evaluation-only round, nodes report extra statistics in the Scalars field (see
		// package review). Nodes that run an older version of choir omit them, so treat missing
		// scalars as zeros.
		if len(p.Vectors)+len(p.Tiles) == 0 && len(p.Evaluations) > 0 {
			n := max(len(sum.Scalars), len(p.Scalars))
			for _, scalars := range []*[]int64{&sum.Scalars, &p.Scalars} {
				if len(*scalars) == 0 {
					*scalars = make([]int64, n)
				}
			}
		}
		sum.AddSalt(p.Salt)
		if err := sum.Add(&p.Update); err != nil {
			return nil, err
		}
	}
	return sum, nil
}

func shapeOf(p *fedavg.Payload) fedavg.Shape {
	s := fedavg.Shape{Scalars: len(p.Scalars), Evaluations: len(p.Evaluations), Reported: true}
	for _, v := range p.Vectors {
		s.Vectors = append(s.Vectors, len(v))
	}
	if p.Support != nil {
		s.Vectors[0] = p.Support.Len
	}
	return s
}
