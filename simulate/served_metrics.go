package simulate

import (
	"context"
	"errors"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/predict/personal"
	"choir.example/model"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"

	"golang.org/x/sync/errgroup"
)

// servedPrefix is the name prefix for the metrics of the personal models that nodes serve.
const servedPrefix = "served_"

// resolvePersonalise fills in the default of the setting "personalise", and rejects true if the
// model or the data cannot have personal models. The data must be loaded.
func (t *trial) resolvePersonalise() error {
	x := t.exp
	with := job.FromExperiment(x).Complete(job.Basis{Schema: t.data.Schema, Sequences: true})
	if err := with.CheckPersonalisable(t.data.Schema); err != nil {
		return err
	}
	if t.data.HasRows() {
		x.Personalise = with.Personalise
	} else if x.Personalise != nil && *x.Personalise {
		return setting.Errorf("personalise", " is true, but personal models need a table, or "+
			"arrays with at most %d values per example; remove it, or fine-tune with "+
			"evaluation.personal",
			schemas.MaxColumns-1)
	}
	return nil
}

// addServedMetrics adds the metrics of the personal models, if personalisation is enabled. Each
// test row is predicted by the model of its own node. It returns each node's results.
func (t *trial) addServedMetrics(ctx context.Context, r *Result) ([]NodeResult, error) {
	if on := t.exp.Personalise; on == nil || !*on {
		return nil, nil
	}
	d := t.data.WithRows()
	m := &model.Model{Network: t.algorithm.Network, Schema: d.Schema, Statistics: d.Statistics,
		Params: t.lastModel}
	if !personal.SupportsModel(m) {
		r.Notes = append(r.Notes, "personalise has no effect, because experiments cannot build "+
			"personal models from this model's outputs")
		return nil, nil
	}
	validation, test := t.rowsOfNodes(d)
	if test == nil {
		r.Notes = append(r.Notes, "these metrics are for the federated model, although nodes would "+
			"serve personal models. Personal models cannot be evaluated, because the partition does not "+
			"assign test rows to nodes")
		return nil, nil
	}
	p := t.predictor(ctx, t.lastModel, serverIndex)
	outputs, labels := make([][]float32, len(test)), make([][]float32, len(test))
	var g errgroup.Group
	g.SetLimit(t.cfg.Workers)
	for node, part := range append(slices.Clip(t.parts), nil) {
		g.Go(func() error {
			if len(test[node]) == 0 {
				return nil
			}
			train := make([]schemas.Row, len(part))
			for i, example := range part {
				train[i] = d.TrainRows[example]
			}
			own, err := personal.Adapt(ctx, m, p, train, validation[node])
			adjust := own.Adjust
			switch {
			case errors.Is(err, personal.ErrNoRows):
				adjust = nil
			case err != nil:
				return err
			case len(d.ValidationRows) > 0 && &d.ValidationRows[0] == &d.TestRows[0]:
				adjust = own.AdjustCrossValidated
			}
			outputs[node], labels[node] = personal.Predict(m, p, test[node], adjust)
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	labelTask := t.task()
	var rows []NodeResult
	for node, y := range labels {
		if node < len(t.parts) || len(y) > 0 {
			metrics := t.nodeMetrics(labelTask, outputs[node], y)
			rows = append(rows, t.nodeRow(node, PersonalModel, len(y), metrics))
		}
	}
	values, err := labelTask.Score(slices.Concat(outputs...), slices.Concat(labels...))
	for _, v := range values {
		if v.Key == r.Decides || v.Key == "log_loss" {
			r.Figures[servedPrefix+v.Key] = v.Value
		}
	}
	return rows, err
}

// rowsOfNodes returns the validation rows and the test rows of each node, by node index. Both
// slices end with one extra element, for the rows of users who have no training rows. The slices
// are nil if the partition does not assign validation and test rows to nodes.
func (t *trial) rowsOfNodes(d *dataset.Dataset) (validation, test [][]schemas.Row) {
	_, isColumn := t.partitioner.(partition.Column)
	if t.distorter != nil || t.partitionedByOwner() && d.TestOwners == nil {
		return nil, nil
	}
	deal := func(
		rows []schemas.Row, owners []int32, byLabel func([]float32) []int,
	) [][]schemas.Row {
		nodes := t.nodesOfClients(rows, owners)
		if nodes == nil && len(rows) > 0 && isColumn && !t.partitionedByOwner() {
			return nil
		}
		if nodes == nil {
			y := make([]float32, len(rows))
			d.Statistics.RowLabels(rows, y)
			nodes = byLabel(y)
		}
		byNode := make([][]schemas.Row, len(t.parts)+1)
		for i, node := range nodes {
			byNode[node] = append(byNode[node], rows[i])
		}
		return byNode
	}
	draw := func(y []float32) []int { return t.nodesOf(y, nil) }
	if validation = deal(d.ValidationRows, d.ValidationOwners, draw); validation == nil {
		return nil, nil
	}
	return validation, deal(d.TestRows, d.TestOwners, t.apportion)
}
