package jobspec

import (
	"cmp"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/mechanism"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// DefaultDeviceGoal is the default number of devices in a round.
	DefaultDeviceGoal = 20
	// AllDevices is the goal of a round that takes every device that checks in. It leaves room below
	// fedavg.MaxUpdates, because the last batch may exceed the goal.
	AllDevices = 60_000
)

// ChecksIn reports whether the job's rounds open without a cohort, and admit devices as they check
// in. A masked round cannot, because its devices must be online together.
func (d Declared) ChecksIn() bool { return d.Devices && !d.Masks.On }

// DeviceGoal returns the number of updates that a round of a device job waits for.
func (d Declared) DeviceGoal(spec *choirv1.JobSpec, kind choirv1.RoundKind, round uint64) uint32 {
	// If a model has both counts and a network, the job's goal is meant for the network's rounds.
	counts := d.Family.Recounts && d.sendsNoGradients(kind, round)
	if kind == choirv1.RoundKind_ROUND_KIND_TRAIN && (spec.Goal == 0 || counts) {
		return AllDevices
	}
	if kind == choirv1.RoundKind_ROUND_KIND_STATISTICS && d.Central() && !d.Privacy.Statistics {
		return spec.MinimumCohort // the updates are empty
	}
	return cmp.Or(spec.Goal, max(DefaultDeviceGoal, spec.MinimumCohort))
}

// checkPopulation rejects the settings that do not suit the job's population.
func (j Job) checkPopulation(spec *choirv1.JobSpec, p mechanism.Privacy) error {
	const unsupported = " does not apply to population: devices, because %s; remove it"
	switch {
	case !j.Declared.Devices && spec.MinimumValidationRows > 0:
		return setting.Errorf("minimum_validation_rows", " needs population: devices")
	case !j.Declared.Devices:
		return nil
	case p.Updates == "" && !p.Protects():
		return setting.Errorf("population", " is devices, so the job must name its protection, because "+
			"a plain update shows one person's data to the coordinators; add privacy: {updates: masked}, "+
			"privacy: {protect: node, epsilon: 8} or privacy: {updates: plain}")
	case spec.Parties > 0:
		return setting.Errorf("parties", unsupported, "each round waits for its goal")
	case spec.BudgetRounds > 0:
		return setting.Errorf("budget_rounds", unsupported, "devices take turns")
	case spec.CanaryPercent > 0:
		return setting.Errorf("canary", unsupported, "devices report no live metrics")
	case spec.Goal == 0 && j.Declared.Family.Has(capability.Gradients):
		return setting.Errorf("goal", " is 0, but a network cannot wait for all devices; remove it")
	case schemas.HasReceipts(j.Schema):
		return setting.Errorf("population", " is devices, but the schema has no customer; add an owner "+
			"column with one id for all rows of a device, and set the history's by to it")
	case len(Encoders(spec)) > 0:
		return setting.Errorf("population", " is devices, but the vectors of a text encoder would "+
			"reveal one person's texts; remove encoder from the schema")
	case j.Declared.Family.Has(capability.Trainer):
		return setting.Errorf("population", " is devices, but devices run no external trainer; use a "+
			"built-in or imported model")
	}
	return cmp.Or(CheckDeviceLearning(j.Algorithm),
		setting.CheckRange("goal", float64(spec.Goal), 0, AllDevices))
}

// CheckDeviceLearning rejects an algorithm that relies on the same nodes taking part again.
func CheckDeviceLearning(a *fedavg.Algorithm) error {
	if a.Strategy.Needs().Memory > 0 {
		return setting.Errorf("strategy.name", " selects a strategy that keeps state on each node, but "+
			"devices may never return; remove strategy, or use fedavgm or fedadam")
	}
	return nil
}
