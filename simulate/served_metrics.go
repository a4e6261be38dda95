package simulate

import (
	"context"
	"errors"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/personal"
	"choir.example/model"
	"choir.example/simulate/partition"

	"golang.org/x/sync/errgroup"
)

// servedPrefix is the name prefix for the metrics of the personal models that nodes serve.
const servedPrefix = "served_"

// addServedMetrics adds the metrics of the personal models, if personalisation is enabled. Each
// test row is predicted by the model of its own node.
func (t *trial) addServedMetrics(ctx context.Context, r *Result) error {
	d := t.data
	m := &model.Model{Network: t.algorithm.Network, Schema: d.Schema, Statistics: d.Statistics,
		Params: t.lastModel}
	if on := t.exp.Personalise; on == nil || !*on || d.TrainRows == nil ||
		!personal.SupportsModel(m) {
		return nil
	}
	validation, test := t.rowsOfNodes()
	if test == nil {
		r.Notes = append(r.Notes, "these metrics are for the federated model, although nodes would "+
			"serve personal models. Personal models cannot be evaluated, because the partition does not "+
			"assign test rows to nodes")
		return nil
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
		return err
	}
	values, err := t.task().Score(slices.Concat(outputs...), slices.Concat(labels...))
	for _, v := range values {
		if v.Key == r.Decides || v.Key == "log_loss" {
			r.Figures[servedPrefix+v.Key] = v.Value
		}
	}
	return err
}

// rowsOfNodes returns the validation rows and the test rows of each node, by node index. Both
// slices end with one extra element, for the rows of users who have no training rows. The slices
// are nil if the partition does not assign validation and test rows to nodes.
func (t *trial) rowsOfNodes() (validation, test [][]schemas.Row) {
	d := t.data
	by, isColumn := t.partitioner.(partition.Column)
	if t.distorter != nil || t.partitionedByOwner() && d.TestOwners == nil {
		return nil, nil
	}
	trains := map[int32]bool{}
	for _, owner := range d.Columns[d.Natural] {
		trains[owner] = true
	}
	deal := func(rows []schemas.Row, owners []int32) [][]schemas.Row {
		y, byNode := make([]float32, len(rows)), make([][]schemas.Row, len(t.parts)+1)
		d.Statistics.RowLabels(rows, y)
		nodes := t.nodesOf(y, owners)
		if isColumn && !t.partitionedByOwner() {
			groups, n := d.Schema.Groups(slices.Concat(d.TrainRows, rows))[by.Name], len(d.TrainRows)
			if groups == nil {
				return nil
			}
			nodes = t.nodesByGroup(groups[:n], groups[n:])
		}
		for i, node := range nodes {
			if t.partitionedByOwner() && owners != nil && !trains[owners[i]] {
				node = len(t.parts)
			}
			byNode[node] = append(byNode[node], rows[i])
		}
		return byNode
	}
	if validation = deal(d.ValidationRows, d.ValidationOwners); validation == nil {
		return nil, nil
	}
	return validation, deal(d.TestRows, d.TestOwners)
}
