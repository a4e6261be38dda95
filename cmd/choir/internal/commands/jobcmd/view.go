package jobcmd

import (
	"context"
	"fmt"
	"math"

	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/groups"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/present/oversight"
	"choir.example/internal/present/runs"
	"choir.example/internal/present/schemafit"
	"choir.example/internal/present/timing"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// jobView is a job as choir job show and choir job watch print it, as text or JSON.
type jobView struct {
	Name    string         `json:"name"`
	State   string         `json:"state"`
	Reason  string         `json:"reason,omitempty"`
	Round   uint64         `json:"round"`
	Release uint64         `json:"release,omitempty"`
	Rounds  []roundView    `json:"rounds"`
	Runs    []runs.Run     `json:"runs,omitempty"` // only choir job show requests them
	LeftOut []excludedNode `json:"left_out,omitempty"`

	Slow []straggler `json:"slow,omitempty"` // the slowest nodes of the open round
	// SlowNodes is the number of nodes that the open round is waiting for.
	SlowNodes uint32 `json:"slow_nodes,omitempty"`

	EarlyRound uint64 `json:"early_round,omitempty"` // last round before stop_early ended the job
	BestRound  uint64 `json:"best_round,omitempty"`

	ReleasedRound uint64 `json:"released_round,omitempty"` // round of the published model
	releasesBest  bool

	// Held is the version of the job's last release if the release gate holds it.
	Held uint64 `json:"held,omitempty"`
	// ReleaseRecalled is true if the release was recalled. The Reason field then explains which
	// model the nodes serve.
	ReleaseRecalled bool `json:"release_recalled,omitempty"`

	// Terms holds the job's privacy-related settings. Only choir job show sets it.
	Terms *oversight.Terms `json:"terms,omitempty"`

	Purpose    string `json:"purpose,omitempty"`
	ApprovedBy string `json:"approved_by,omitempty"`
	// Epsilon is the largest epsilon that any node has spent in this job.
	Epsilon float64 `json:"epsilon,omitempty"`
	// HonestPeers is set for jobs in which the nodes each add a share of the privacy noise. It is
	// the epsilon that holds if the other nodes are honest.
	HonestPeers float64 `json:"epsilon_honest_peers,omitempty"`

	// Plan holds the job's training settings. It is nil if the status has none.
	Plan *planView `json:"plan,omitempty"`
	// Update describes a pending change from choir job update. It is nil if no change is pending.
	Update *updateView `json:"update,omitempty"`
	Notes  []string    `json:"notes,omitempty"` // how training ended, and suggested next steps

	Run *runView `json:"run,omitempty"` // set only for recurring jobs
	// `Fit` describes the nodes' rows that do not fit the schema. It is nil if all rows fit. The
	// `Notes` field has the same information as text.
	Fit *schemafit.Job `json:"fit,omitempty"`

	// TrainerFailures holds the output of external trainers that failed on nodes. The coordinators
	// send it only to operators.
	TrainerFailures []trainerFailure `json:"trainer_failures,omitempty"`

	// `Share` describes the node that can contribute the largest fraction of a masked sum. It is
	// set only for masked jobs.
	Share *maxShareView `json:"largest_share,omitempty"`

	// Variants lists the variants of the job's last release, including withheld ones.
	Variants []view.Variant `json:"variants,omitempty"`

	// Usage is the duration and network traffic of the job's current or last run. It is nil if they
	// were not measured.
	Usage *timing.Usage `json:"usage,omitempty"`
	// TotalUsage is the duration and network traffic of all measured runs. It is set only if there
	// were several.
	TotalUsage *timing.Usage `json:"total_usage,omitempty"`

	metricfmt.Standing // of the job's last release

	why *reasons.Reason // structured form of Reason, including its code
	// admitting is true if Reason is the progress of a round that admits devices.
	admitting bool
}

// excludedNode is a node that is online but not invited to the job's rounds.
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
	// Metrics holds the validation metrics of the model that the round started from.
	Metrics metricfmt.Quality `json:"metrics"`
	// Cut is the fraction of the updates' coordinates that were outside compression.range and were
	// clipped.
	Cut float64 `json:"cut"`
	// Erased is the fraction of coordinates that a coarse quantisation grid rounded to zero in all
	// updates.
	Erased float64 `json:"erased,omitempty"`

	Masking *groups.Attempt `json:"masking,omitempty"`
	Time    *timing.Round   `json:"time,omitempty"` // nil if the round was not timed
}

func newJobView(s *choirv1.JobStatus) jobView {
	why := reasonpb.Of(s)
	v := jobView{Name: s.Name, State: s.State, Reason: why.String(), why: why,
		Round: s.Round, Release: s.Release, Held: s.Held,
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
	v.TrainerFailures, v.Runs = newTrainerFailures(s), runs.Of(s.Runs)
	v.Usage, v.TotalUsage = timing.UsageOf(s.Usage), timing.UsageOf(s.TotalUsage)
	v.Variants = view.Variants(s.Variants)
	if view.AnyPublished(v.Variants) {
		v.Standing = view.Standing(s.Standing, v.Variants[0])
	}
	d := declaredBy(s)
	if d.Devices {
		v.Standing.AdviseForDevices()
	}
	v.admitting = d.ChecksIn() && s.State == state.JobRunning && why != nil
	return v
}

// address adds the reader's flags to the commands in the view of s. JSON output goes without
// them, so that it is the same for every reader.
func (v *jobView) address(s *choirv1.JobStatus, reader advice.Context) {
	v.Reason = v.why.Advice().In(reader)
	v.Notes = reader.Address(s.Offers, s.Notes...)
	for i, n := range s.LeftOut {
		v.LeftOut[i].Reason = reasonpb.Of(n).Advice().In(reader)
	}
}

// liveJobView is like newJobView, but gives a served release the same headline as choir status.
func liveJobView(ctx context.Context, f *client.Federation, s *choirv1.JobStatus) jobView {
	v := newJobView(s)
	if v.Headline == nil {
		return v
	}
	for _, m := range f.LiveModels(ctx) {
		if m.Job == v.Name && m.Release == v.Release {
			v.Standing = metricfmt.StandingOfModel(m)
		}
	}
	return v
}

// declaredBy returns the population and protection of a job. s may be nil.
func declaredBy(s *choirv1.JobStatus) jobspec.Declared {
	return jobspec.Declare(&choirv1.JobSpec{Algorithm: s.GetAlgorithm()})
}

// stepText describes the current step of the open round. It returns nil unless the round uses
// secure aggregation.
func (v *jobView) stepText() []string {
	if len(v.Rounds) == 0 {
		return nil
	}
	r := v.Rounds[len(v.Rounds)-1]
	if r.Masking == nil || r.Masking.Step == "" {
		return nil
	}
	return []string{fmt.Sprintf("round %d is at step %s%s", r.Round, r.Masking.Step,
		parenthesized(r.Masking.Summary()))}
}

func parenthesized(reason string) string {
	if reason == "" {
		return ""
	}
	return " (" + reason + ")"
}

func (v *jobView) releaseText() string {
	switch {
	case v.Release == 0 || v.ReleaseRecalled || v.Held > 0:
		return ""
	case v.ReleasedRound > 0 && v.ReleasedRound != v.Round:
		return fmt.Sprintf(", published as release %d (the model of round %d)",
			v.Release, v.ReleasedRound)
	}
	return fmt.Sprintf(", published as release %d", v.Release)
}

func (v *jobView) epsilonText() string {
	text := fmt.Sprintf("each node has spent at most epsilon %.3f in this job",
		math.Ceil(v.Epsilon*1e3)/1e3)
	if v.HonestPeers > 0 {
		text += fmt.Sprintf(", or %.3f if the other nodes were honest", math.Ceil(v.HonestPeers*1e3)/1e3)
	}
	return text
}
