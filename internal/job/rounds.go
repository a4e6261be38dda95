package job

import (
	"cmp"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
)

// FixedRounds is the length of a training that neither names its rounds nor stops by itself.
const FixedRounds = 20

// UsualRounds is FixedRounds, unless the protection has a length of its own.
func DefaultRounds(p fedavg.Privacy) uint64 {
	return cmp.Or(mechanism.Of(p).Part.UsualRounds, FixedRounds)
}

// runsPerBudget is how many runs of a recurring private job together have the rounds of a job that
// runs once. Each starts from the last release, and many read the same row, so short ones need less
// noise.
const runsPerBudget = 10

// trainingLength is how long a job trains if it names no rounds.
type trainingLength struct {
	rounds      uint64 // the most training rounds
	patience    uint32 // rounds without a better model that end the training; 0: it trains them all
	releaseLast bool   // whether the last round's model is released, and not the best one's
}

// lengthFor returns the length of a job whose settings follow from its schema.
func lengthFor(schema *schemas.Schema, p fedavg.Privacy) trainingLength {
	switch {
	case p.Protects() && readsVectors(schema):
		return trainingLength{rounds: privateEncoderRounds}
	case p.Protects(): // its nodes measure nothing
		return trainingLength{rounds: DefaultRounds(p)}
	case readsVectors(schema) && readsOnlyVectors(schema) && schema.Classes() > manyClasses:
		// Accuracy hardly falls again, and a few validation rows would pick an early round by chance.
		return trainingLength{rounds: 200, patience: 30, releaseLast: true}
	case schema.Image != nil || len(schema.Tables()) > 0: // large models, whose rounds cost more
		return trainingLength{rounds: 100, patience: 5}
	}
	return trainingLength{rounds: 200, patience: 10}
}

// completeLength sets the rounds of a job that names none, and when it stops early. A family's own
// length comes before l.
func (d *Description) completeLength(b Basis, l trainingLength) {
	f, protection := d.FamilyPart(), mechanism.Of(d.Privacy).Part
	// Stopping early needs evaluations. Without them a refusal would name a key that nobody set.
	if f.UsualRounds > 0 && protection.Has(capability.Evaluations) {
		l = trainingLength{rounds: f.UsualRounds, patience: f.Patience}
	}
	switch recurs := d.Every != 0; {
	case f.Rounds > 0 && f.Rounds < l.rounds:
		l = trainingLength{rounds: f.Rounds}
	case recurs && !protection.Has(capability.Rereading):
		l.rounds /= runsPerBudget
	case recurs && f.Has(capability.Gradients) && !f.Has(capability.Deltas):
		// it counts anew after a fixed number of rounds, so runs must be equally long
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
	// No rule protects evaluations, so a Byzantine node could make the first round look best.
	if cmp.Or(d.Robust.Rule, "mean") == "mean" && d.Publish != jobspec.PublishNone && !l.releaseLast {
		d.Release = cmp.Or(d.Release, ReleaseBest)
	}
}
