package job

import (
	"cmp"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
)

// FixedRounds is the default number of rounds for a job that does not use early stopping.
const FixedRounds = 20

// DefaultRounds returns the default number of rounds for the given privacy settings. This is
// FixedRounds unless the kind of protection has its own default.
func DefaultRounds(p fedavg.Privacy) uint64 {
	return cmp.Or(mechanism.Of(p).Part.DefaultRounds, FixedRounds)
}

// runsPerBudget shortens the runs of a recurring private job: the default number of rounds is
// divided by it. Short runs are enough, because each run continues from the last release. Fewer
// rounds also need less noise, because all runs that read a row share that row's privacy budget.
const runsPerBudget = 10

// trainingLength is the default training length of a job that does not set rounds.
type trainingLength struct {
	rounds      uint64 // maximum number of training rounds
	patience    uint32 // stop after this many rounds without improvement; 0 disables early stopping
	releaseLast bool   // release the last round's model rather than the best round's
}

// lengthFor returns the training length of a job whose settings are derived from its schema.
func lengthFor(schema *schemas.Schema, p fedavg.Privacy) trainingLength {
	switch {
	case mechanism.DPSGD(p) && readsVectors(schema):
		return trainingLength{rounds: privateEncoderRounds}
	// A private job cannot stop early, because its nodes send no evaluations of the model.
	case p.Protects():
		return trainingLength{rounds: DefaultRounds(p)}
	case readsVectors(schema) && readsOnlyVectors(schema) && schema.Classes() > manyClasses:
		// The job classifies the output vectors of a pretrained encoder into many classes. More
		// rounds rarely make such a model less accurate, so release the last round's model. Picking
		// the best round is riskier: on a small validation set, an early round could win by luck.
		return trainingLength{rounds: 200, patience: 30, releaseLast: true}
	// Models with images or embeddings are large and their rounds are expensive, so they get fewer
	// rounds and stop sooner.
	case schema.Image != nil || len(schema.Tables()) > 0:
		return trainingLength{rounds: 100, patience: 5}
	}
	return trainingLength{rounds: 200, patience: 10}
}

// completeLength sets the number of rounds and the early stopping rule for a job that does not set
// rounds. It uses the defaults in l, unless the model family, such as trees, has its own.
func (d *Description) completeLength(b Basis, l trainingLength) {
	f, protection := d.FamilyPart(), mechanism.Of(d.Privacy).Part
	// Use the model family's default training length only if nodes send evaluations. That default
	// turns on early stopping, which needs evaluations. A job without evaluations would be rejected
	// for a stop_early setting that the user never wrote.
	if f.DefaultRounds > 0 && protection.Has(capability.Evaluations) {
		l = trainingLength{rounds: f.DefaultRounds, patience: f.Patience}
	}
	l = d.deviceLength(l)
	switch recurs := d.Every != 0; {
	case f.Rounds > 0 && f.Rounds < l.rounds:
		l = trainingLength{rounds: f.Rounds}
	case recurs && !protection.Has(capability.Rereading):
		l.rounds /= runsPerBudget
	case recurs && f.Has(capability.Gradients) && !f.Has(capability.Deltas):
		// The model is a recommender that combines a network with item counts. The counts are
		// rebuilt in the first round of each run, and that round is recognised by its number. All
		// runs must therefore have the same number of rounds, and cannot stop early.
		l = trainingLength{rounds: FixedRounds}
	}
	d.Rounds = l.rounds
	if l.patience == 0 {
		return
	}
	stop := &d.StopEarly
	if !b.hasKey("stop_early.patience") {
		stop.Patience = cmp.Or(stop.Patience, l.patience)
	}
	if !b.hasKey("stop_early.min_gain") && stop.Patience > 0 {
		stop.MinGain = cmp.Or(stop.MinGain, defaultMinGain)
	}
	// By default, release the model of the best round, but not if the job uses robust aggregation.
	// Such a job expects Byzantine nodes, and robust aggregation does not protect evaluations. A
	// Byzantine node could therefore make the first round look best.
	if cmp.Or(d.Robust.Rule, "mean") == "mean" && d.Publish != jobspec.PublishNone && !l.releaseLast {
		d.Release = cmp.Or(d.Release, ReleaseBest)
	}
}
