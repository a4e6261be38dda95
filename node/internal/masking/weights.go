package masking

import (
	"encoding/json"
	"path/filepath"
	"slices"

	"choir.example/internal/job/weight"
)

// weightsFile holds the node's public weights (coarsely rounded row counts), most recently changed
// first.
const weightsFile = "weights"

// maxWeights is the maximum number of public weights that a node stores.
const maxWeights = 256

// WeightKey identifies the rows that a node's public weight refers to. The weight is the coarsely
// rounded number of those rows.
type WeightKey struct {
	// Table is the table's name. It is empty if an external trainer uses its own data.
	Table string `json:"table"`
	// Schema is the digest of the job's schema, or the model's name if the job has no schema.
	Schema string `json:"schema"`
}

type publicWeight struct {
	WeightKey
	Weight int64 `json:"weight"`
}

// Weigh returns the node's public weight, a coarsely rounded row count, and stores it durably. If
// atLeast is true, `rows` is only a lower bound on the row count. The weight can then increase but
// not decrease.
func (r *Records) Weigh(of WeightKey, rows int64, atLeast bool) (int64, error) {
	r.weightsMu.Lock()
	defer r.weightsMu.Unlock()
	all := r.weights()
	now := publicWeight{of, nextWeight(all, of, rows, atLeast)}
	if slices.Contains(all, now) {
		return now.Weight, nil
	}
	all = slices.DeleteFunc(all, func(p publicWeight) bool { return p.WeightKey == of })
	body, err := json.Marshal(slices.Insert(all[:min(len(all), maxWeights-1)], 0, now))
	if err == nil {
		err = r.create()
	}
	if err == nil {
		err = r.save(filepath.Join(r.dir, weightsFile), body)
	}
	return now.Weight, err
}

// Weight is like Weigh, but does not store the result.
func (r *Records) Weight(of WeightKey, rows int64) int64 {
	if r == nil {
		return weight.Coarse(rows)
	}
	r.weightsMu.Lock()
	defer r.weightsMu.Unlock()
	return nextWeight(r.weights(), of, rows, false)
}

// weights returns the weights (rounded row counts) that the node has published.
//
// It returns nil if the weights file is damaged. The node then recomputes its weights, which can
// lower a weight once, by up to half. That change reveals very little, so the node keeps accepting
// jobs.
func (r *Records) weights() (all []publicWeight) {
	body, err := r.load(filepath.Join(r.dir, weightsFile))
	if err != nil || json.Unmarshal(body, &all) != nil {
		return nil
	}
	return all
}

// nextWeight returns the weight (a rounded row count) that the node should publish, given the
// weights that it has published before.
//
// For a new schema, it reuses an earlier weight of the same table, provided that the weight still
// matches the row count. Without this reuse, coordinators could narrow down the row count by
// submitting jobs with many different schemas.
func nextWeight(all []publicWeight, of WeightKey, rows int64, atLeast bool) int64 {
	i := slices.IndexFunc(all, func(p publicWeight) bool { return p.WeightKey == of })
	if i < 0 {
		i = slices.IndexFunc(all, func(p publicWeight) bool {
			return p.Table == of.Table && weight.Next(p.Weight, rows) == p.Weight
		})
	}
	switch {
	case i < 0:
		return weight.Coarse(rows)
	case atLeast:
		return max(all[i].Weight, weight.Coarse(rows))
	}
	return weight.Next(all[i].Weight, rows)
}
