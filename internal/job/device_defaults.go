package job

import (
	"reflect"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/mechanism"
)

// This file holds the learning defaults of device jobs without differential privacy.
// docs/reference/defaults.md explains them.

// deviceRounds is the default number of rounds. A round reads only a few hundred rows.
const deviceRounds = 400

// hasDefaultOptimiser reports whether the job sets neither `local` nor `strategy`. It ignores
// local.round_decay, which also applies to the default optimiser.
func (d *Description) hasDefaultOptimiser() bool {
	return d.Local == fedavg.LocalSettings{RoundDecay: d.Local.RoundDecay} &&
		reflect.ValueOf(d.Strategy).IsZero()
}

// useDeviceOptimiser replaces the default optimiser where it does not suit small nodes.
func (d *Description) useDeviceOptimiser(schema *schemas.Schema) {
	if !d.ForDevices() || d.Privacy.Protects() ||
		!d.FamilyPart().Has(capability.Gradients|capability.Native) {
		return
	}
	switch {
	case schema.LabelColumn().Kind == schemas.ID:
		// Most devices take one step, and Adam's first step keeps only the signs of the gradient. So
		// the coordinators run Adam instead (Reddi et al. 2021). Tau is small because few devices
		// touch each item. The batch size bounds a device's memory.
		d.Local = fedavg.LocalSettings{Batch: 256, Negatives: 256, LearningRate: 1}
		d.Strategy = fedavg.StrategySettings{Name: "fedadam", ServerRate: .02, Tau: 1e-5}
		if mechanism.MasksOf(d.Privacy).Part().Has(capability.OwnLengths) && !HasCodec(&d.Settings) {
			d.Compression.Sparse = true
		}
	case d.Strategy.Name == "fedavgm" && len(schema.Tables()) == 0 && !readsVectors(schema):
		d.Strategy.Momentum = .9 // makes up for the single step, and averages over more cohorts
	}
}

// avoidsCodec reports whether the job trains a recommender network on devices with the default
// optimiser. The adaptive codec slows its training, and saves little because a device downloads the
// whole model anyway. Call it before the optimiser is filled in.
func (d *Description) avoidsCodec(b Basis) bool {
	return d.ForDevices() && !d.Privacy.Protects() && d.hasDefaultOptimiser() &&
		b.Schema != nil && b.Schema.LabelColumn().Kind == schemas.ID &&
		d.FamilyPart().Has(capability.Gradients)
}

// deviceLength adapts a default training length to devices. A length without early stopping, such
// as that of a private job, stays as it is.
func (d *Description) deviceLength(l trainingLength) trainingLength {
	if !d.ForDevices() || l.patience == 0 {
		return l
	}
	// A few hundred validation rows cannot tell two good models apart.
	l.rounds, l.releaseLast = deviceRounds, true
	if mechanism.MasksOf(d.Privacy).On { // its training rounds have no evaluations
		l.patience = 0
	}
	return l
}
