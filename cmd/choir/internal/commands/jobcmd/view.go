package jobcmd

import (
	"fmt"
	"math"

	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/present/format"
	"choir.example/internal/present/groups"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/present/oversight"
	"choir.example/internal/present/schemafit"
	"choir.example/internal/present/timing"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	choirv1 "choir.example/proto/choir/v1"
)

// jobView is a job in JSON.
type jobView struct {
	Name    string         `json:"name"`
	State   string         `json:"state"`
	Reason  string         `json:"reason,omitempty"`
	Round   uint64         `json:"round"`
	Release uint64         `json:"release,omitempty"`
	Rounds  []roundView    `json:"rounds"`
	LeftOut []excludedNode `json:"left_out,omitempty"`

	Slow      []straggler `json:"slow,omitempty"`       // the nodes that are furthest behind
	SlowNodes uint32      `json:"slow_nodes,omitempty"` // how many nodes the open round waits for

	EarlyRound uint64 `json:"early_round,omitempty"` // last round before stop_early ended the job
	BestRound  uint64 `json:"best_round,omitempty"`

	ReleasedRound uint64 `json:"released_round,omitempty"` // round of the published model
	releasesBest  bool

	ReleaseRecalled bool `json:"release_recalled,omitempty"` // the reason says what nodes get

	Terms *oversight.Terms `json:"terms,omitempty"` // older coordinators do not send it

	Purpose    string  `json:"purpose,omitempty"`
	ApprovedBy string  `json:"approved_by,omitempty"`
	Epsilon    float64 `json:"epsilon,omitempty"` // most that a node has spent in this job
	// with shared noise, the epsilon if peers were honest
	HonestPeers float64 `json:"epsilon_honest_peers,omitempty"`

	Plan   *planView   `json:"plan,omitempty"`   // older coordinators do not send it
	Update *updateView `json:"update,omitempty"` // only if one is pending
	Notes  []string    `json:"notes,omitempty"`  // how the training ended, and what to do about it

	Run *runView       `json:"run,omitempty"` // of a recurring job
	Fit *schemafit.Job `json:"fit,omitempty"` // absent if all rows fit; the notes word it

	TrainerFailures []trainerFailure `json:"trainer_failures,omitempty"` // only for operators

	Share *maxShareView `json:"largest_share,omitempty"` // of a masked job

	// variants of its last release, published or not
	Variants []view.Variant `json:"variants,omitempty"`

	Usage      *timing.Usage `json:"usage,omitempty"`       // of its present or last run, if measured
	TotalUsage *timing.Usage `json:"total_usage,omitempty"` // if it has had several runs

	why *reasons.Reason // Reason with its code
}

// excludedNode is a node that is present but not invited.
type excludedNode struct {
	Node   string `json:"node"`
	Reason string `json:"reason"`
}

// roundView is one attempt at a round.
type roundView struct {
	Round    uint64 `json:"round"`
	Attempt  uint32 `json:"attempt"`
	Kind     string `json:"kind"`
	State    string `json:"state"`
	Reason   string `json:"reason,omitempty"`
	Invited  uint32 `json:"invited"`
	Accepted uint32 `json:"accepted"`
	Rejected uint32 `json:"rejected"`
	// figures of the model before the round, on the nodes' validation rows
	Metrics metricfmt.Quality `json:"metrics"`
	// share of the updates' coordinates that lay outside compression.range
	Cut float64 `json:"cut"`
	// share of the coordinates that a coarse grid rounded to zero in all updates
	Erased float64 `json:"erased,omitempty"`

	Masking *groups.Attempt `json:"masking,omitempty"`
	Time    *timing.Round   `json:"time,omitempty"` // absent if it was not measured
}

func newJobView(s *choirv1.JobStatus) jobView {
	why := reasonpb.Of(s)
	v := jobView{Name: s.Name, State: s.State, Reason: why.String(), why: why,
		Round: s.Round, Release: s.Release,
		Rounds: []roundView{}, EarlyRound: s.EarlyRound, BestRound: s.BestRound,
		ReleasedRound: s.ReleasedRound, releasesBest: s.ReleasesBest,
		Purpose: s.Purpose, ApprovedBy: s.ApprovedBy, Epsilon: s.Epsilon, Plan: newPlanView(s),
		Notes: s.Notes, HonestPeers: s.EpsilonHonestPeers, ReleaseRecalled: s.ReleaseRecalled}
	for _, r := range s.Rounds {
		v.Rounds = append(v.Rounds, roundView{
			Round: r.Round, Attempt: r.Attempt, Kind: view.RoundKind(r.Kind), State: r.State,
			Reason: r.Reason, Invited: r.Invited, Accepted: r.Accepted, Rejected: r.Refused,
			Metrics: metricfmt.Of(r.Evaluation), Cut: float64(r.CutPpm) / 1e6,
			Erased: float64(r.ErasedPpm) / 1e6, Masking: groups.Of(r.Masking),
			Time: timing.RoundOf(r.Time),
		})
	}
	for _, n := range s.LeftOut {
		v.LeftOut = append(v.LeftOut, excludedNode{n.Node, reasonpb.Of(n).String()})
	}
	v.Slow, v.SlowNodes = newStragglers(s), s.SlowNodes
	v.Share, v.Run, v.Fit = newMaxShareView(s), newRunView(s), schemafit.Of(s.Review, s.OddNodes)
	v.TrainerFailures = newTrainerFailures(s)
	v.Usage, v.TotalUsage = timing.UsageOf(s.Usage), timing.UsageOf(s.TotalUsage)
	v.Variants = view.Variants(s.Variants)
	return v
}

// stepText says how far the open round is, if it is masked.
func (v *jobView) stepText() []string {
	if len(v.Rounds) == 0 {
		return nil
	}
	r := v.Rounds[len(v.Rounds)-1]
	if r.Masking == nil || r.Masking.Step == "" {
		return nil
	}
	return []string{fmt.Sprintf("round %d is at the step %s%s", r.Round, r.Masking.Step,
		parenthesized(r.Masking.Summary()))}
}

func parenthesized(reason string) string {
	if reason == "" {
		return ""
	}
	return " (" + string(format.ShowBidi([]byte(reason))) + ")"
}

func (v *jobView) releaseText() string {
	switch {
	case v.Release == 0 || v.ReleaseRecalled:
		return ""
	case v.ReleasedRound > 0 && v.ReleasedRound != v.Round:
		return fmt.Sprintf(", published as release %d, the model of round %d", v.Release, v.ReleasedRound)
	}
	return fmt.Sprintf(", published as release %d", v.Release)
}

func (v *jobView) epsilonText() string {
	text := fmt.Sprintf("each node has spent at most epsilon %.3f in this job",
		math.Ceil(v.Epsilon*1e3)/1e3)
	if v.HonestPeers > 0 {
		text += fmt.Sprintf(", and %.3f if its peers were honest", math.Ceil(v.HonestPeers*1e3)/1e3)
	}
	return text
}
