package masking

import (
	"encoding/json"
	"path/filepath"
	"slices"

	"choir.example/internal/job/weight"
)

// weightsFile has the node's public weights, the one that changed last first.
const weightsFile = "weights"

// maxWeights is how many public weights a node remembers.
const maxWeights = 256

// WeightKey names the rows that a weight stands for.
type WeightKey struct {
	Table  string `json:"table"`  // empty for a trainer's own data
	Schema string `json:"schema"` // digest of the job's schema, or the model's name without one
}

type publicWeight struct {
	WeightKey
	Weight int64 `json:"weight"`
}

// Weigh returns the node's public weight for a number of rows, and remembers it durably. With
// atLeast the node may have more rows than that, so the weight does not fall.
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

// Weight returns what Weigh would, and remembers nothing.
func (r *Records) Weight(of WeightKey, rows int64) int64 {
	if r == nil {
		return weight.Coarse(rows)
	}
	r.weightsMu.Lock()
	defer r.weightsMu.Unlock()
	return nextWeight(r.weights(), of, rows, false)
}

// weights returns none if the file is damaged. Rounding anew shows one step at most, which is not
// worth leaving all jobs for.
func (r *Records) weights() (all []publicWeight) {
	body, err := r.load(filepath.Join(r.dir, weightsFile))
	if err != nil || json.Unmarshal(body, &all) != nil {
		return nil
	}
	return all
}

// nextWeight goes on from the last weight of these rows. A new schema takes a weight of its table
// if one fits, or else each new job could have the rows rounded anew.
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
