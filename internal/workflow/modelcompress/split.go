package modelcompress

import (
	"fmt"
	"hash/maphash"
	"math"
	"math/rand/v2"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model/compress"
)

// A student must not be evaluated on its training rows, because it was trained on the teacher's
// predictions for those rows.

// Split divides row indices into rows for training a student and rows for checking the quality
// gates.
type Split struct {
	Train, Gate []int
	Note        string // explains the split to the user; may be empty
}

// SplitValidation splits n validation rows in half, for a student that has no public rows: one half
// trains the student and the other checks the quality gates. If the student can train on synthetic
// rows, all validation rows are used for the gates, unless the requested argument forces a split.
func SplitValidation(s *schemas.Schema, n int, requested bool) Split {
	const minRows = 40
	order, half, note := rand.New(rand.NewPCG(1, 1)).Perm(n), 0, ""
	gathers := slices.ContainsFunc(s.Columns, func(c schemas.Column) bool { return c.Of != "" })
	switch {
	case compress.Synthesises(s) && !requested:
	case gathers || n < minRows: // a split would break up histories or leave too few rows
		note = "the validation rows cannot be split to train a student; provide training rows with " +
			"--public"
	default:
		half = n / 2
		note = fmt.Sprintf("the student trains on %d validation rows, and the variants are evaluated "+
			"on the other %d; provide more rows with --public to improve the student", half, n-half)
	}
	return Split{Train: slices.Sorted(slices.Values(order[:half])),
		Gate: slices.Sorted(slices.Values(order[half:])), Note: note}
}

// OverlapWarning returns a warning if most validation rows are also among the public rows, and
// otherwise "". A small overlap can be coincidence.
func OverlapWarning(s *schemas.Schema, public, validation []schemas.Row) string {
	seed, label := maphash.MakeSeed(), s.LabelPlace()
	hash := func(row schemas.Row) uint64 {
		var h maphash.Hash
		h.SetSeed(seed)
		for i, v := range row {
			if i != label && !math.IsNaN(v) {
				maphash.WriteComparable(&h, [2]float64{float64(i), v})
			}
		}
		return h.Sum64()
	}
	unseen := map[uint64]bool{}
	for _, row := range validation {
		unseen[hash(row)] = true
	}
	all := len(unseen)
	for _, row := range public {
		delete(unseen, hash(row))
	}
	if len(unseen) >= all/2 {
		return ""
	}
	return fmt.Sprintf("warning: %d of %d distinct validation rows are also public rows, so the "+
		"student's metrics will be too optimistic; use files that do not overlap", all-len(unseen), all)
}

// holdOut randomly holds out a fifth of a recorded teacher's rows for the quality gates. If enough
// rows have labels, it holds out only labelled rows.
func holdOut(s *schemas.Schema, rows []schemas.Row) (_ Split, labelled bool, _ error) {
	const (
		minRows     = 20
		minLabelled = 100
		maxHeldOut  = 5000
		maxOutputs  = 1 << 26 // limits the teacher's held-out outputs to 256 MiB
	)
	if len(rows) < minRows {
		return Split{}, false, fmt.Errorf("the teacher has predictions for %d rows; expected at least "+
			"%d, and preferably thousands", len(rows), minRows)
	}
	n := min(len(rows)/5, maxHeldOut, maxOutputs/max(s.Classes(), 1))
	order := rand.New(rand.NewPCG(1, 1)).Perm(len(rows))
	var split Split
	for _, i := range order {
		if len(split.Gate) < n && !math.IsNaN(rows[i][s.LabelPlace()]) {
			split.Gate = append(split.Gate, i)
		} else {
			split.Train = append(split.Train, i)
		}
	}
	if len(split.Gate) < min(n, minLabelled) {
		return Split{Train: order[n:], Gate: order[:n]}, false, nil
	}
	return split, true, nil
}
