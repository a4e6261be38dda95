package simulate

import (
	"context"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/eval/stopping"
	"choir.example/internal/job"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/present/advice"
	"choir.example/model"
	"choir.example/model/task"

	"golang.org/x/sync/errgroup"
)

// An experiment selects its best round in the same way as a job. The nodes of each round evaluate
// the previous round's model. After the last round, they evaluate both the last model and the best
// model so far.

// StopEarly configures early stopping, which ends a run when its models no longer improve on the
// nodes' validation examples. The keys are the same as in a job.
type StopEarly struct {
	// Number of rounds without improvement after which the run stops. 0 disables early stopping.
	Patience int `json:"patience,omitempty" yaml:"patience"`
	// Minimum relative improvement of the metric, such as 0.001.
	MinGain float64 `json:"min_gain,omitempty" yaml:"min_gain"`
}

// Validation holds the metrics of a round's model on the nodes' validation examples.
type Validation struct {
	Round int `json:"round"`
	// Value is the task's primary metric, such as AUC. It is nil if the metric is undefined for the
	// examples.
	Value *float64 `json:"value,omitempty"`
	Loss  float64  `json:"loss"`
}

// bestRoundState tracks a run's validation results and its best round so far. It is saved in
// snapshots.
type bestRoundState struct {
	// Curve has one validation result for each round so far. Early stopping ignores the latest
	// result, because a real job would not receive it until the next round.
	Curve  []stopping.Point `json:"curve"`
	Best   stopping.Point   `json:"best"`
	Worse  uint32           `json:"worse"` // number of evaluated rounds since the best round
	Models struct {
		Best, Last []float32
	} `json:"models"`
	// `Blind` is true if no node's evaluation is available for the latest round. This can happen
	// with secure aggregation, because the evaluations of a fixed set of nodes are used only if
	// every node in the set takes part.
	Blind bool `json:"blind,omitempty"`
}

// validator evaluates models on the nodes' validation examples.
type validator struct {
	bestRoundState
	sets []validationSet // validation examples of each node, by node index
	// sampler selects the nodes that evaluate a model. Each model is evaluated by the nodes of the
	// following round, so this sampler runs one round ahead of the training sampler.
	sampler *cohortSampler
	fixed   [][]string // the nodes' fixed sets, if updates are masked
}

// roundComparisonKey returns the name of the setting that makes the experiment validate every
// round. It returns "" if no setting does.
func (x *Experiment) roundComparisonKey() string {
	switch {
	case x.StopEarly.Patience > 0:
		return "stop_early"
	case x.Release == job.ReleaseBest:
		return "release"
	}
	return ""
}

// setUpValidator prepares per-round validation if the experiment requires it.
func (t *trial) setUpValidator() (err error) {
	key := t.exp.roundComparisonKey()
	if key == "" {
		return nil
	}
	if _, ok := t.algorithm.Strategy.(fedavg.Asynchronous); ok {
		return setting.Errorf(key,
			" requires synchronous rounds; remove it and set rounds, or use another strategy")
	}
	if err := capability.Check(capability.Setting(key, true, capability.Evaluations),
		mechanism.Of(t.exp.Privacy).Part); err != nil {
		return err
	}
	t.validator = &validator{}
	if t.validator.sets, err = t.partitionValidation(); err != nil {
		return err
	}
	validates := map[string]bool{}
	for name, i := range t.nodeIndex {
		validates[name] = len(t.validator.sets[i].y)+len(t.validator.sets[i].rows) > 0
	}
	t.validator.fixed, err = t.aggregator.formSets(validates)
	return err
}

// validate returns the validation metrics of the model with the given parameters. The `made`
// argument is the number of the round that produced the model. The `round` argument is the number
// of a later round. The nodes sampled for that later round evaluate the model on their validation
// examples.
func (t *trial) validate(
	ctx context.Context, made uint64, params []float32, round int,
) (_ stopping.Point, blind bool, err error) {
	v := t.validator
	if v.sampler == nil {
		if v.sampler, err = newCohortSampler(t); err != nil {
			return stopping.Point{}, false, err
		}
	}
	return t.validateOn(ctx, made, params, v.sampler.round(round).counted())
}

// validateFinal evaluates a model as a job's evaluation round does.
func (t *trial) validateFinal(
	ctx context.Context, made uint64, params []float32,
) (p stopping.Point, err error) {
	round := t.result.Rounds + 1
	if t.exp.forDevices() {
		p, _, err = t.validateOn(ctx, made, params, t.finalEvaluators(round))
	} else {
		p, _, err = t.validate(ctx, made, params, round)
	}
	return p, err
}

// validateOn is like validate, but the given nodes evaluate the model.
func (t *trial) validateOn(
	ctx context.Context, made uint64, params []float32, nodes []participant,
) (_ stopping.Point, blind bool, err error) {
	v, labelTask, p := t.validator, t.task(), t.predictor(ctx, params, serverIndex)
	each := make([]model.Evaluation, len(nodes))
	var g errgroup.Group
	g.SetLimit(t.cfg.Workers)
	for i, n := range nodes {
		g.Go(func() error {
			s, outputs := &v.sets[n.node], t.algorithm.Network.Outputs()
			if s.rows != nil {
				each[i] = task.EvaluateByBatch(labelTask, p, outputs, t.data.Statistics, s.rows, s.has...)
			} else {
				each[i] = task.Evaluate(labelTask, p, outputs, s.x, s.y, s.has...)
			}
			return p.Err()
		})
	}
	err = g.Wait()
	losses, blind := withholdPartialSets(v.fixed, nodes, each)
	sum, evaluated := model.Evaluation{}, int64(0)
	for _, e := range each {
		if e.Examples > 0 {
			sum.Add(e)
			evaluated++
		}
	}
	point := stopping.PointOf(made, evaluated, &sum, task.Values(labelTask, &sum))
	point.Sets = losses
	return point, blind, err
}

// compareRound is called after each round, and reports whether training should stop early. Like a
// coordinator, it decides one round late: it compares the previous round's validation result with
// the best result so far. It then evaluates the new model, for use in the next call.
func (t *trial) compareRound(ctx context.Context, round int, params []float32) (bool, error) {
	v := t.validator
	if v == nil {
		return false, nil
	}
	n := len(v.Curve)
	// If no node evaluated the previous round's model, drop that round from the validation curve.
	// Early stopping would otherwise treat it as a round without improvement.
	if v.Blind {
		v.Curve = v.Curve[:n-1]
	} else if latest, ok := t.stop.Latest(v.Curve); ok {
		switch better, comparable := t.stop.Compare(t.task(), latest, v.Best); {
		case better:
			v.Best, v.Models.Best, v.Worse = latest, v.Models.Last, 0
		case comparable:
			v.Worse++
		}
		v.Curve[n-1].Sets = nil
	}
	ends := t.stop.Ends(t.task(), v.Curve, v.Worse)
	p, blind, err := t.validate(ctx, uint64(round), params, round+1)
	if err != nil {
		return false, &roundError{round, err}
	}
	v.Curve, v.Models.Last, v.Blind = append(v.Curve, p), slices.Clone(params), blind
	if p.Examples > 0 {
		t.result.Validation = append(t.result.Validation, t.toValidation(p))
	}
	return ends, nil
}

func (t *trial) toValidation(p stopping.Point) Validation {
	v := Validation{Round: int(p.Round), Loss: float64(p.Loss) / 1e6}
	if p.Values[0] != task.Unknown {
		v.Value = new(float64(p.Values[0]) / 1e6)
		if t.hasTextLabel() {
			v.Loss = *v.Value // per token, like the test loss; p.Loss is a mean over rows
		}
	}
	return v
}

// selectFinalModel chooses the run's final model. With "release: best", it evaluates the best
// earlier model again and uses it if it beats the last model.
func (t *trial) selectFinalModel(ctx context.Context) (err error) {
	v, r := t.validator, t.result
	if v == nil || len(v.Curve) == 0 {
		return nil
	}
	chosen := v.Curve[len(v.Curve)-1]
	if t.exp.forDevices() {
		if chosen, err = t.validateFinal(ctx, chosen.Round, v.Models.Last); err != nil {
			return err
		}
	}
	if t.exp.Release == job.ReleaseBest && v.Best.Round > 0 {
		best, err := t.validateFinal(ctx, v.Best.Round, v.Models.Best)
		if err != nil {
			return err
		}
		if t.stop.Replaces(t.task(), best, chosen) {
			chosen, t.lastModel, r.ModelDigest = best, v.Models.Best, t.digest(v.Models.Best)
			if r.Final, err = t.evaluate(ctx, int(chosen.Round), t.lastModel); err != nil {
				return err
			}
		}
	}
	r.ReleasedRound = int(chosen.Round)
	if chosen.Examples > 0 {
		r.Validated = new(t.toValidation(chosen))
	}
	trend, evidence := stopping.TrendOf(t.task(), t.stop.Pools(v.Curve))
	if note := trend.Note(evidence, advice.New("increase rounds")).String(); note != "" &&
		(trend != stopping.Improving || r.Rounds == t.rounds) {
		r.Notes = append(r.Notes, note)
	}
	return nil
}

// checkComparison rejects invalid values of the `stop_early` and `release` settings.
func (x *Experiment) checkComparison() error {
	if x.Release != "" && x.Release != job.ReleaseLast && x.Release != job.ReleaseBest {
		return setting.Errorf("release", " is %.40q; expected last or best", x.Release)
	}
	return setting.CheckRange("stop_early.patience", float64(x.StopEarly.Patience), 0, maxRounds)
}
