package fedavg

import (
	"cmp"

	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
)

// explicitSettings records which settings the user gave explicitly. Algorithm does not otherwise
// keep this information, and compatibility errors need it.
type explicitSettings struct {
	strategy, rule string // names of the strategy and the robust rule, as the user wrote them
	// Each field is true if the user gave the setting of that name. For `compression`, the
	// subsettings `codec` and `histograms` do not count.
	epochs, batch, local, compression bool
	settings                          bool
}

// checkParts returns an error if parts of the algorithm are incompatible with each other.
func (a *Algorithm) checkParts() error {
	l := a.Local
	return capability.Check(
		family.Part(a.Network.Family()), mechanism.Of(a.Privacy).Part, a.strategyPart(), a.rulePart(),
		mechanism.MasksOf(a.Privacy).Part(),
		capability.Setting("compression.sparse", a.Sparse, capability.OwnLengths),
		capability.Setting("privacy.clip", a.Clip > 0, capability.Deltas),
		capability.Setting("running", len(a.runningStats) > 0, capability.Trainer|capability.Rounds),
		capability.Setting("settings", a.explicit.settings, capability.Trainer),
		capability.Setting("local", a.explicit.local, capability.LocalSteps),
		capability.Setting("local.clip", l.Clip > 0, capability.Native|capability.OwnSteps),
		capability.Setting("local.schedule", l.Schedule != model.Schedule{}, capability.Native|capability.OwnSteps),
		capability.Setting("local.optimiser", l.Optimiser != model.Optimiser{}, capability.Native|capability.OwnSteps),
		capability.Setting("compression", a.explicit.compression, capability.OwnSteps),
		// The adaptive codec requires synchronous rounds. With an asynchronous strategy, the
		// updates in one buffer could have different quantisation step sizes, and could then not be
		// summed.
		capability.Setting("compression.codec", a.Adaptive, capability.Rounds),
		capability.Setting("local.logit_adjustment", l.LogitAdjustment, capability.Native|capability.ExactMetrics),
		capability.Setting("local.negatives", l.Negatives > 0,
			capability.Gradients|capability.Native|capability.ExactMetrics),
		capability.Setting("local.epochs", a.explicit.epochs, capability.Epochs).Or("set privacy.steps"),
		capability.Setting("local.steps", l.Steps > 0, capability.Gradients),
		capability.Setting("local.steps", l.Steps > 0, capability.Epochs).Or("set privacy.steps"),
		capability.Setting("local.round_decay", a.roundDecay > 0, capability.Gradients),
		capability.Setting("local.batch", a.explicit.batch, capability.Epochs).Or("set privacy.sample_rate"),
	)
}

func (a *Algorithm) strategyPart() capability.Part {
	p := capability.Part{Role: capability.Strategy, Key: "strategy.name",
		Instead: "use strategy fedavg",
		Name:    "strategy " + cmp.Or(a.explicit.strategy, "of this job"),
		Needs:   capability.Gradients, Offers: capability.Rounds | capability.NoMemory}
	needs := a.Strategy.Needs()
	if _, ok := a.Strategy.(FedAvg); ok {
		// Unlike other strategies, FedAvg does not require gradient training. It also works for
		// models such as trees, whose nodes send counts that are summed.
		p.Needs = 0
	}
	if _, ok := a.Strategy.(Personal); ok {
		p.Needs, p.Instead = p.Needs|capability.Native,
			"list the trainer's personal tensors in architecture.personal"
	}
	if _, ok := a.Strategy.(Asynchronous); ok {
		p.Needs, p.Offers = p.Needs|capability.Deltas, p.Offers&^capability.Rounds
	}
	if needs.Each {
		p.Needs |= capability.Deltas | capability.SingleUpdates
	}
	// A strategy that needs public rows trains on the coordinator, so it requires a built-in model.
	if needs.Public {
		p.Needs |= capability.Native
	}
	switch a.Strategy.(type) {
	case FedAvg, FedSGD, fedAvgM, fedAdagrad, fedAdam, fedYogi:
		if needs.Uniform && mechanism.Of(a.Privacy).Part.Needs&capability.OneGradient != 0 {
			p.Instead = "remove strategy.uniform"
		} else {
			p.Offers |= capability.OneGradient
		}
	}
	if needs.Memory > 0 {
		p.Offers &^= capability.NoMemory
	}
	// The weight of an update is public, and q-FedAvg derives it from the node's loss. This reveals
	// each node's exact loss.
	if _, ok := a.Strategy.(qFedAvg); ok {
		p.Needs |= capability.ExactMetrics | capability.SingleReports
	}
	return p
}

// checkUnclipped returns an error if the privacy.clip setting is used. A strategy that does not
// support clipping calls this method, and passes its own name for the error message.
func (a *Algorithm) checkUnclipped(name string) error {
	return capability.Check(capability.Setting("privacy.clip", a.Clip > 0, capability.Clipping),
		capability.Part{Role: capability.Strategy, Name: "strategy " + name,
			Instead: "use strategy fedavg"})
}

func (a *Algorithm) rulePart() capability.Part {
	p := capability.Setting("robust.rule", a.Rule != nil, capability.Deltas|capability.SingleUpdates).
		Or("use rule mean")
	p.Name = "robust rule " + cmp.Or(a.explicit.rule, "of this job")
	if a.Trusts() {
		// This robust rule has the coordinator train the model to obtain a trusted update, so the
		// model must be built in. The trusted update starts from the current model and uses no
		// per-node state. For the nodes' updates to be comparable, rounds must be synchronous and
		// the strategy must keep no state on nodes.
		p.Needs |= capability.Native | capability.Rounds | capability.NoMemory
	}
	return p
}
