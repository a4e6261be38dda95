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
	strategy, rule string // names as given in the settings
	// whether each was set; compression.codec alone does not count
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
		// Asynchronous updates in one buffer could use different step sizes and could not be
		// summed.
		capability.Setting("compression.codec", a.Adaptive, capability.Rounds),
		capability.Setting("local.logit_adjustment", l.LogitAdjustment, capability.Native|capability.ExactMetrics),
		capability.Setting("local.negatives", l.Negatives > 0,
			capability.Gradients|capability.Native|capability.ExactMetrics),
		capability.Setting("local.epochs", a.explicit.epochs, capability.Epochs).Or("set privacy.steps"),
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
		p.Needs = 0 // FedAvg also suits models that sum counts, such as trees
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
	if needs.Public { // the strategy trains on the server
		p.Needs |= capability.Native
	}
	switch a.Strategy.(type) {
	case FedAvg, FedSGD, FedAvgM, FedAdagrad, FedAdam, FedYogi:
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
	if _, ok := a.Strategy.(QFedAvg); ok {
		p.Needs |= capability.ExactMetrics | capability.SingleReports
	}
	return p
}

// checkUnclipped returns an error if privacy.clip is set. Strategies that do not support clipping
// call it with their name.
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
		// The server computes the trusted update itself. That update is never stale and has no
		// per-node state.
		p.Needs |= capability.Native | capability.Rounds | capability.NoMemory
	}
	return p
}
