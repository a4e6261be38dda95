package jobcmd

import (
	"bytes"
	"encoding/hex"
	"io"
	"time"

	"choir.example/cmd/choir/internal/mlflow"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// tracker reports a job's progress to MLflow. It does nothing if its server field is nil.
type tracker struct {
	server  *mlflow.Server
	stderr  io.Writer
	cluster string
	root    string // root fingerprint; distinguishes federations with the same name

	run    *mlflow.Run // nil until the first job status is reported
	round  uint64      // the last round that was reported
	model  []byte      // model digest from the last round that was reported to MLflow
	status mlflow.Status
	// released identifies the last release that was reported, by the blob id of its first variant.
	released []byte
}

// reportStatus reports to MLflow what has changed since the previous status.
func (t *tracker) reportStatus(s *choirv1.JobStatus) {
	if t.server == nil {
		return
	}
	if t.run == nil {
		t.run = t.server.Start(s.Name, t.root+" "+s.Name, t.stderr)
	}
	if plan := newPlanView(s); plan != nil {
		// plan.LastRound can change during an MLflow run, but MLflow's logged settings must not.
		// Replace it with the configured number of rounds.
		plan.LastRound = plan.Rounds
		t.run.Settings(plan)
	}
	t.reportRounds(s.Rounds)
	// Always set the tags "release" and "model_digest" together. MLflow keeps a tag until it is
	// overwritten, so an old release number would otherwise appear next to a newer model. Release 0
	// means that the model is not released.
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
	case s.State == state.JobFinished && s.Held == 0 && (len(variants) == 0 || view.AnyPublished(variants)):
		t.status = mlflow.Finished
	case s.State == state.JobFinished, s.State == state.JobFailed:
		t.status = mlflow.Failed
	default: // the job was stopped, or is still running when the command exits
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

// reportVariants reports the metrics of a release's variants, using the round that produced the
// model as the MLflow step.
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

// closedAt returns the time at which a round closed. It uses the coordinator's timings, so that all
// watchers of a job report the same time. It returns the zero time if the round was not timed.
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
