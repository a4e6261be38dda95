// Package traffic estimates the network traffic of a job's rounds before the job runs.
package traffic

import (
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/shadow"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// Cost is the estimated traffic of one node in a training round, in bytes.
type Cost struct {
	// bytes downloaded in a node's first round (First) and in each later round (Down)
	First, Down int64
	Up          int64
	UpperBound  bool // true if `Up` may be far too high, because updates omit zero values
}

// envelopeBytes is the approximate overhead of tasks, signatures, keys and receipts in each
// direction.
const envelopeBytes = 2000

// Of estimates one node's traffic in a typical training round of a job. It uses the second round,
// because the first can differ from the rest, unless the job has only one round.
func Of(j jobspec.Job) Cost {
	c := Cost{First: j.ModelBytes(), Down: j.ModelBytes(), Up: j.UpdateBytes(), UpperBound: j.Sparse}
	if shadow.HasDiff(j.Algorithm, 2) && !j.IsExact() {
		c.Down += int64(shadow.Budget(j.Size())) - 4*int64(j.Network.Size())
	} else if shadow.IsAppendOnly(j.Algorithm) {
		// Nodes download only the trees that have changed. Assume that 2 of 100 trees change per
		// round: one is added, and one gets new splits.
		c.Down /= 50
	} else {
		c.Down -= 4 * int64(j.Network.Frozen())
	}
	if j.Declared.Family.UsesLog {
		c.Up = 3 * int64(j.ShapeIn(2).Vectors[0]) // each count has at most 23 bits
	}
	if j.Masks().On {
		j.Algorithm = j.InTypicalTiles()
		c.Up, c.UpperBound = j.Round(choirv1.RoundKind_ROUND_KIND_TRAIN, 2, 0).TypicalBytes(), false
	}
	c.First, c.Down, c.Up = c.First+envelopeBytes, c.Down+envelopeBytes, c.Up+envelopeBytes
	return c
}

// OfModel is like Of for a trainer's model that is as compressible as m. Training can change that.
func OfModel(j jobspec.Job, m *model.Model) Cost {
	c := Of(j)
	if !j.Tiles(2) || j.IsExact() {
		return c
	}
	plan := j.NewPlan(m.External, m.Params)
	exact := int64(plan.Len() - plan.Rounded())
	if j.Adaptive && !plan.IsCompressible() {
		exact = int64(plan.Len()) // 22 bits take about as much
	}
	if j.Adaptive {
		c.Down += 4*exact - int64(shadow.Budget(int(exact)))
		c.Up += 3 * exact * int64(plan.Vectors())
	}
	if j.Masks().On {
		j.Algorithm = j.InLaterRound(plan)
		c.Up = j.Round(choirv1.RoundKind_ROUND_KIND_TRAIN, 2, 0).TypicalBytes() + envelopeBytes
	}
	return c
}

// costlyRoundBytes is the traffic above which a round takes several seconds on a slow connection.
const costlyRoundBytes = 256 << 10

// BenefitsFromCodec reports whether a job that does not use the adaptive codec would save
// significant traffic with it.
func BenefitsFromCodec(j jobspec.Job) bool {
	c, coded := Of(j), *j.Algorithm
	coded.Adaptive = true
	if j.IsExact() || j.IsOwnModel() && !j.Tiles(2) {
		return false
	}
	return !j.Adaptive && shadow.HasDiff(&coded, 2) && c.Down+c.Up >= costlyRoundBytes
}
