package job

import (
	"cmp"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
)

// FixedRounds is the number of rounds of a job that neither sets rounds nor uses early stopping.
const FixedRounds = 20

// DefaultRounds returns the default number of rounds for the given privacy settings. This is
// FixedRounds unless the kind of protection has its own default.
func DefaultRounds(p fedavg.Privacy) uint64 {
	return cmp.Or(mechanism.Of(p).Part.UsualRounds, FixedRounds)
}

// runsPerBudget divides the default number of rounds for each run of a recurring private job. Short
// runs are enough because each run continues from the last release. They also need less noise,
// which matters because many runs read the same row.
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
	case p.Protects() && readsVectors(schema):
		return trainingLength{rounds: privateEncoderRounds}
	case p.Protects(): // no early stopping, because nodes do not evaluate the model
		return trainingLength{rounds: DefaultRounds(p)}
	case readsVectors(schema) && readsOnlyVectors(schema) && schema.Classes() > manyClasses:
		// Accuracy rarely drops with more rounds, and a small validation set could pick an early
		// round at random, so release the last round.
		return trainingLength{rounds: 200, patience: 30, releaseLast: true}
	// large models, whose rounds are more expensive
	case schema.Image != nil || len(schema.Tables()) > 0:
		return trainingLength{rounds: 100, patience: 5}
	}
	return trainingLength{rounds: 200, patience: 10}
}

// completeLength sets rounds and the early stopping rule for a job that does not set rounds. The
// model family's default length takes precedence over l.
func (d *Description) completeLength(b Basis, l trainingLength) {
	f, protection := d.FamilyPart(), mechanism.Of(d.Privacy).Part
	// Early stopping needs evaluations. Enabling it without them would cause an error about a key
	// that the user did not set.
	if f.UsualRounds > 0 && protection.Has(capability.Evaluations) {
		l = trainingLength{rounds: f.UsualRounds, patience: f.Patience}
	}
	switch recurs := d.Every != 0; {
	case f.Rounds > 0 && f.Rounds < l.rounds:
		l = trainingLength{rounds: f.Rounds}
	case recurs && !protection.Has(capability.Rereading):
		l.rounds /= runsPerBudget
	case recurs && f.Has(capability.Gradients) && !f.Has(capability.Deltas):
		// The model recomputes its counts at a fixed interval of rounds, so all runs must have the
		// same length.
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
	// Robust rules do not protect evaluations, so a Byzantine node could make the first round look
	// best.
	if cmp.Or(d.Robust.Rule, "mean") == "mean" && d.Publish != jobspec.PublishNone && !l.releaseLast {
		d.Release = cmp.Or(d.Release, ReleaseBest)
	}
}
