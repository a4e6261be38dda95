package simulate

import (
	"cmp"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/family"
	"choir.example/internal/job/jobspec"
	devices "choir.example/internal/protocol/device"
)

// forDevices reports whether the experiment simulates a device job.
func (x *Experiment) forDevices() bool { return x.Population == devices.Population }

// checkPopulation rejects what a device job would reject, and what cannot be simulated for devices.
func (t *trial) checkPopulation() error {
	switch key := t.exp.roundComparisonKey(); {
	case !t.exp.forDevices():
		return nil
	case t.result.Fidelity == System:
		return setting.Errorf("population", " is devices, which the system fidelity cannot reproduce, "+
			"because real devices have random names and join as they check in; use the math fidelity")
	case t.trainers != nil:
		return setting.Errorf("population", " is devices, but devices run no external trainer; use a "+
			"built-in model")
	case t.masks().On && key != "":
		return setting.Errorf(key, " needs an evaluation of each round, which devices do not send with "+
			"masked updates; remove it and set rounds")
	}
	_, gradients := t.algorithm.Strategy.(fedavg.FedSGD)
	f := family.Part(t.algorithm.Network.Family())
	if t.masks().On && (gradients || f.FixedGroups || f.Recounts) {
		return setting.Errorf("privacy.updates", " is masked, which devices do not support for trees, "+
			"counts or fedsgd; use a network with another strategy, or plain updates")
	}
	return jobspec.CheckDeviceLearning(t.algorithm)
}

// cohortSizeIn returns the target number of nodes in a round. Counts take every device.
func (t *trial) cohortSizeIn(round int) int {
	if t.exp.forDevices() && round == 1 && family.Part(t.algorithm.Network.Family()).Recounts {
		return len(t.parts)
	}
	return t.cohortSize
}

// sampleStatistics recomputes the features with the column statistics of one cohort, because the
// statistics round of a device job sees no more. A private experiment has its own statistics round.
func (t *trial) sampleStatistics() (err error) {
	if !t.exp.forDevices() || t.exp.Privacy.Protects() || t.data.TrainRows == nil {
		return nil
	}
	if err := t.setCohortSize(); err != nil {
		return err
	}
	var rows []schemas.Row
	for _, name := range fedavg.Cohort(t.seed(0), t.names, t.cohortSize) {
		rows = append(rows, t.rowsOf(t.nodeIndex[name])...)
	}
	d := *t.data // other runs may use the same data set
	d.Statistics, err = schemas.NewStatistics(d.Schema, schemas.Collect(d.Schema, rows))
	if err != nil {
		return setting.In("data", err)
	}
	if d.ByBatch() {
		d.Train.Y, d.Test.Y = slices.Clone(d.Train.Y), slices.Clone(d.Test.Y)
		d.Statistics.RowLabels(d.TrainRows, d.Train.Y)
		d.Statistics.RowLabels(d.TestRows, d.Test.Y)
	} else {
		d.Train.X, d.Train.Y = d.Statistics.Matrix(d.TrainRows)
		d.Test.X, d.Test.Y = d.Statistics.Matrix(d.TestRows)
	}
	t.data = &d
	return nil
}

// defaultCohortSize returns the number of nodes per round if the experiment sets no cohort.
func (t *trial) defaultCohortSize() int {
	return min(max(cmp.Or(t.jobGoal, len(t.parts)), t.exp.Fleet.Least), len(t.parts))
}

// finalEvaluators returns the devices of a job's evaluation round, which admits devices until it
// has both its goal and enough validation rows.
func (t *trial) finalEvaluators(round int) (nodes []participant) {
	for n := t.cohortSize; ; n += t.cohortSize {
		rows := 0
		nodes = nodes[:0]
		for _, name := range fedavg.Cohort(t.seed(round), t.names, min(n, len(t.names))) {
			i := t.nodeIndex[name]
			nodes = append(nodes, participant{name: name, node: i})
			rows += len(t.validator.sets[i].y) + len(t.validator.sets[i].rows)
		}
		if rows >= t.minValidationRows || n >= len(t.names) {
			return nodes
		}
	}
}

// suggestDevices adds a note if the fleet looks like devices. An experiment with a source follows
// that source's settings, and needs no advice.
func (t *trial) suggestDevices() {
	const manyNodes, fewRows = 500, 100
	if t.exp.forDevices() || t.exp.Source != "" || t.data.Schema == nil {
		return
	}
	if n := len(t.parts); n >= manyNodes && t.data.Train.Len() < fewRows*n {
		t.result.Notes = append(t.result.Notes, "the nodes are many and small; set population: devices "+
			"for defaults that suit them")
	}
}
