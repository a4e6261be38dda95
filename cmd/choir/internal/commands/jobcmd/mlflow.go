package jobcmd

import (
	"bytes"
	"encoding/hex"
	"io"
	"time"

	"choir.example/cmd/choir/internal/mlflow"
	"choir.example/cmd/choir/internal/view"
	"choir.example/coordinator/state"
	"choir.example/internal/present/metricfmt"
	choirv1 "choir.example/proto/choir/v1"
)

// tracker reports a job to MLflow. Without a server it does nothing.
type tracker struct {
	server  *mlflow.Server
	stderr  io.Writer
	cluster string
	root    string // tells federations of the same name apart

	run    *mlflow.Run // nil before the first status
	round  uint64      // the last that was reported
	model  []byte      // that it made
	status mlflow.Status
	// the release whose variants were reported, by its first blob
	released []byte
}

// reportStatus reports what is new in a status.
func (t *tracker) reportStatus(s *choirv1.JobStatus) {
	if t.server == nil {
		return
	}
	if t.run == nil {
		t.run = t.server.Start(s.Name, t.root+" "+s.Name, t.stderr)
	}
	if plan := newPlanView(s); plan != nil {
		plan.LastRound = plan.Rounds // a setting must not move with each run
		t.run.Settings(plan)
	}
	t.reportRounds(s.Rounds)
	// A tag stays until it is replaced, so each digest comes with its release, or with 0.
	tags := map[string]any{"federation": t.cluster, "job": s.Name, "state": s.State,
		"release": 0, "model_digest": hex.EncodeToString(t.model)}
	if s.Epsilon > 0 {
		tags["epsilon"] = s.Epsilon
	}
	variants := view.Variants(s.Variants)
	if s.Release > 0 && len(variants) > 0 {
		tags["release"], tags["model_digest"] = s.Release, variants[0].Digest
	}
	t.run.Tags(tags)
	if len(variants) > 0 && !bytes.Equal(t.released, s.Variants[0].Blob) {
		t.released = s.Variants[0].Blob
		t.reportVariants(s, variants)
	}
	switch {
	case s.State == state.JobFinished && (len(variants) == 0 || view.AnyPublished(variants)):
		t.status = mlflow.Finished
	case s.State == state.JobFinished, s.State == state.JobFailed:
		t.status = mlflow.Failed
	default: // it was stopped, or the command ends before it
		t.status = mlflow.Killed
	}
}

func (t *tracker) reportRounds(rounds []*choirv1.RoundStatus) {
	for _, r := range rounds {
		if r.Round <= t.round || !producedModel(r) {
			continue
		}
		t.round, t.model = r.Round, r.Model
		t.run.Metrics("", int64(r.Round), closedAt(r), metricfmt.Of(r.Evaluation))
		t.run.Metrics("updates", int64(r.Round), closedAt(r), r.Accepted)
	}
}

// reportVariants reports the figures of a release at the round that made its model.
func (t *tracker) reportVariants(s *choirv1.JobStatus, variants []view.Variant) {
	var at time.Time
	for _, r := range s.Rounds {
		if r.Round == s.ReleasedRound && producedModel(r) {
			at = closedAt(r)
		}
	}
	for _, v := range variants {
		prefix := "release."
		if v.Synthetic {
			prefix = "made_up."
		}
		t.run.Metrics(prefix+v.Name, int64(s.ReleasedRound), at, v.Metrics)
	}
}

func producedModel(r *choirv1.RoundStatus) bool {
	return r.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN && r.State == state.PhaseClosed
}

// closedAt is the same for all who watch a job. It is zero if the round's time was not measured.
func closedAt(r *choirv1.RoundStatus) time.Time {
	if r.Time == nil {
		return time.Time{}
	}
	return time.UnixMilli(r.Time.OpenedMs + int64(r.Time.Ms))
}

func (t *tracker) end() {
	if t.run != nil {
		t.run.End(t.status)
	}
}
