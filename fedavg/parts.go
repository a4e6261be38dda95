package fedavg

import (
	"cmp"

	"choir.example/internal/seam/family"
	"choir.example/internal/seam/mechanism"
	"choir.example/internal/seam/parts"
	"choir.example/model"
)

// written is what the settings said and the algorithm does not keep. Refusals need it.
type written struct {
	strategy, rule                    string // names
	epochs, batch, local, compression bool   // whether they were set, apart from a codec
	settings                          bool
}

// checkParts refuses parts of the algorithm that do not go together.
func (a *Algorithm) checkParts() error {
	l := a.Local
	return parts.Check(
		family.Part(a.Network.Family()), mechanism.Of(a.Privacy).Part, a.strategyPart(), a.rulePart(),
		mechanism.MasksOf(a.Privacy).Part(),
		parts.Setting("compression.sparse", a.Sparse, parts.OwnLengths),
		parts.Setting("privacy.clip", a.Clip > 0, parts.Deltas),
		parts.Setting("running", len(a.running) > 0, parts.Trainer|parts.Rounds),
		parts.Setting("settings", a.written.settings, parts.Trainer),
		parts.Setting("local", a.written.local, parts.LocalSteps),
		parts.Setting("local.clip", l.Clip > 0, parts.Native|parts.OwnSteps),
		parts.Setting("local.schedule", l.Schedule != model.Schedule{}, parts.Native|parts.OwnSteps),
		parts.Setting("local.optimiser", l.Optimiser != model.Optimiser{}, parts.Native|parts.OwnSteps),
		parts.Setting("compression", a.written.compression, parts.OwnSteps),
		// updates that arrive together may have begun with different steps, and would not add up
		parts.Setting("compression.codec", a.Adaptive, parts.Rounds),
		parts.Setting("local.logit_adjustment", l.LogitAdjustment, parts.Native|parts.ExactMetrics),
		parts.Setting("local.negatives", l.Negatives > 0,
			parts.Gradients|parts.Native|parts.ExactMetrics),
		parts.Setting("local.epochs", a.written.epochs, parts.Epochs).Or("set privacy.steps"),
		parts.Setting("local.batch", a.written.batch, parts.Epochs).Or("set privacy.sample_rate"),
	)
}

func (a *Algorithm) strategyPart() parts.Part {
	p := parts.Part{Role: parts.Strategy, Key: "strategy.name", Instead: "use strategy fedavg",
		Name:  "strategy " + cmp.Or(a.written.strategy, "of this job"),
		Needs: parts.Gradients, Offers: parts.Rounds | parts.NoMemory}
	needs := a.Strategy.Needs()
	if _, ok := a.Strategy.(FedAvg); ok {
		p.Needs = 0 // rounds that tally are what it would do
	}
	if _, ok := a.Strategy.(Personal); ok {
		p.Needs, p.Instead = p.Needs|parts.Native, "name a trainer's tensors in architecture.personal"
	}
	if _, ok := a.Strategy.(Asynchronous); ok {
		p.Needs, p.Offers = p.Needs|parts.Deltas, p.Offers&^parts.Rounds
	}
	if needs.Each {
		p.Needs |= parts.Deltas | parts.SingleUpdates
	}
	if needs.Public { // it trains on the server
		p.Needs |= parts.Native
	}
	switch a.Strategy.(type) {
	case FedAvg, FedSGD, FedAvgM, FedAdagrad, FedAdam, FedYogi:
		if needs.Uniform && mechanism.Of(a.Privacy).Part.Needs&parts.OneGradient != 0 {
			p.Instead = "leave strategy.uniform out"
		} else {
			p.Offers |= parts.OneGradient
		}
	}
	if needs.Memory > 0 {
		p.Offers &^= parts.NoMemory
	}
	if _, ok := a.Strategy.(QFedAvg); ok { // it weighs a node by its loss, and weights are public
		p.Needs |= parts.ExactMetrics | parts.SingleReports
	}
	return p
}

// checkUnclipped is the check of a strategy that does not offer parts.Clipping.
func (a *Algorithm) checkUnclipped(name string) error {
	return parts.Check(parts.Setting("privacy.clip", a.Clip > 0, parts.Clipping),
		parts.Part{Role: parts.Strategy, Name: "strategy " + name, Instead: "use strategy fedavg"})
}

func (a *Algorithm) rulePart() parts.Part {
	p := parts.Setting("robust.rule", a.Rule != nil, parts.Deltas|parts.SingleUpdates).
		Or("use rule mean")
	p.Name = "robust rule " + cmp.Or(a.written.rule, "of this job")
	if a.Trusts() {
		// the server makes an update itself, which is never stale and has no node's memory
		p.Needs |= parts.Native | parts.Rounds | parts.NoMemory
	}
	return p
}
