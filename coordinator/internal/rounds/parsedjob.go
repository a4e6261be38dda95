package rounds

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// ParsedJob is a parsed job specification.
type ParsedJob struct {
	jobspec.Job
	spec *choirv1.JobSpec
	// rootSize is the number of public rows on which the robust aggregation rule FLTrust trains its
	// reference update. 0 means all rows.
	rootSize int
	lastPlan atomic.Pointer[knownPlan] // see Rounds.tilePlan
}

// ParsedJob returns the parsed specification of an existing job. The first call for a job may fetch
// its schema.
func (rs *Rounds) ParsedJob(j *state.Job) (*ParsedJob, error) { return rs.jobs.get(j) }

// ParseJob parses a job specification and checks that coordinators can run it.
func ParseJob(spec *choirv1.JobSpec, cfg *Config) (p *ParsedJob, err error) {
	p = &ParsedJob{spec: spec}
	if p.Job, err = jobspec.Parse(spec, cfg.Algorithm); err != nil {
		return nil, err
	}
	if p.Query != nil {
		return p, nil
	}
	if err := p.checkSupported(cfg); err != nil {
		return nil, fmt.Errorf("job %s: %w", spec.Name, err)
	}
	if p.Trusts() {
		p.rootSize, err = rootDatasetSize(spec)
	}
	return p, err
}

// encoderFix returns a hint for a private job that is rejected because it has no public validation
// rows. If the job needs those rows only because of its hashed text columns, the hint suggests a
// pretrained text encoder. Otherwise the result is "".
func (p *ParsedJob) encoderFix() string {
	s := p.Schema
	if s == nil || s.Image != nil || p.spec.EveryMs > 0 ||
		slices.ContainsFunc(s.Columns,
			func(c schemas.Column) bool { return c.Kind == schemas.Sequence }) {
		return ""
	}
	return "; a text column needs no public rows if it has a pretrained encoder, such as encoder: " +
		"sentence-transformers/all-MiniLM-L6-v2"
}

// checkSupported rejects algorithm settings that coordinators cannot run outside experiments.
func (p *ParsedJob) checkSupported(cfg *Config) error {
	_, asynchronous := p.Strategy.(fedavg.Asynchronous)
	switch {
	case asynchronous:
		return errors.New("strategy: asynchronous strategies are not supported, because coordinators " +
			"train only in rounds")
	case p.Strategy.Needs().Public && len(p.Public) == 0 && len(p.spec.Public) == 0:
		return errors.New("strategy: this strategy needs public rows; set public to a file of rows")
	case p.Trusts() && cfg.Trusted == nil && len(p.spec.Public) == 0:
		return errors.New("robust: this rule needs public rows to compute its trusted update; set " +
			"public to a file of rows")
	case p.Declared.Synthetic && jobspec.Publishes(p.spec) && !jobspec.SamplesFeatures(p.spec):
		return errors.New("validation: nodes do not evaluate models in a private job, and synthetic " +
			"rows cannot be generated for texts, histories or images; set validation to a file of public " +
			"rows, or set publish: none" + p.encoderFix())
	case jobspec.SpecifiesStudent(p.spec) && len(p.spec.Public) == 0 &&
		!jobspec.SynthesisesRows(p.spec):
		return errors.New("student: distillation needs rows, and synthetic rows cannot be generated " +
			"for texts, histories or images; set public to a file of rows, or remove student")
	case len(p.spec.Public) > 0 && !p.Strategy.Needs().Public && !p.Trusts() &&
		!jobspec.DistilsOnPublic(p.spec):
		return errors.New("public: neither the strategy nor the robust rule uses public rows; use " +
			"feddf or fltrust, or remove public")
	}
	return nil
}

// Shape returns the shape that an update in the round must have.
func (rs *Rounds) Shape(j *state.Job, r *state.Round) (fedavg.Shape, error) {
	p, err := rs.ParsedJob(j)
	if err != nil {
		return fedavg.Shape{}, err
	}
	job, err := rs.jobIn(p, r)
	if err != nil {
		return fedavg.Shape{}, err
	}
	return job.ShapeOf(r.Kind, r.Number, len(r.Candidates)), nil
}

// jobIn is like ParsedJob.forRound, but also sets the round's tiles.
func (rs *Rounds) jobIn(p *ParsedJob, r *state.Round) (jobspec.Job, error) {
	plan, _, err := rs.tilePlan(p, r.Tiles)
	return p.forRound(r).InTiles(plan), err
}

// forRound returns the job's specification adjusted for round r. It sets the round's quantisation
// step sizes. For an evaluation round, it also sets the number of models that the nodes compare.
func (p *ParsedJob) forRound(r *state.Round) jobspec.Job {
	job := p.WithSteps(r.Steps).WithReview(len(r.Reviewed), r.AgainstServed)
	job.BaselineCounts, job.Scorecards = r.BaselineCounts, r.Scorecards
	return job
}

// firstModel returns the model that the job starts from; see jobspec.Job.InitialModel.
func (p *ParsedJob) firstModel(t *schemas.Statistics, given *model.Model) *model.Model {
	return p.InitialModel(p.spec, t, given)
}

// variants returns the names of the variants that a release of the job has.
func (p *ParsedJob) variants() []string { return p.Declared.Variants(p.spec) }

// PerUpdate reports whether the coordinators must keep each update of a round separately. Otherwise
// they keep only the sum of each batch of updates.
func (p *ParsedJob) PerUpdate(r *state.Round) bool {
	return r.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN && p.Each()
}
