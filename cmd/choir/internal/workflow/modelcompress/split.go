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

// A student is trained to match the teacher's predictions on its training rows, so it must be
// evaluated on other rows.

// Split divides row indices into rows for training a student and rows for checking the quality
// gates.
type Split struct {
	Train, Gate []int
	Note        string // explains the split to the user; may be empty
}

// SplitValidation divides n validation rows between training the student and checking the quality
// gates. It is used when there are no public rows to train on. Normally each purpose gets half of
// the rows.
//
// If the student can train on synthetic rows, the gates get all n rows. Set `requested` to train
// the student on validation rows even then.
func SplitValidation(s *schemas.Schema, n int, requested bool) Split {
	const minRows = 40
	order, half, note := rand.New(rand.NewPCG(1, 1)).Perm(n), 0, ""
	gathers := slices.ContainsFunc(s.Columns, func(c schemas.Column) bool { return c.Of != "" })
	switch {
	case compress.Synthesises(s) && !requested:
	// Do not split the rows if the halves would be too small, or if splitting would break up
	// customer histories that span several rows.
	case gathers || n < minRows:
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

// Unshared returns the indices of the public rows and of the validation rows whose inputs the other
// list lacks. If at most half of the distinct validation rows are public, which can be coincidence,
// it returns all indices.
func Unshared(s *schemas.Schema, public, validation []schemas.Row) (ofPublic, ofValidation []int) {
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
	isPublic, all := map[uint64]bool{}, map[uint64]bool{}
	for _, row := range public {
		isPublic[hash(row)] = true
	}
	shared := map[uint64]bool{}
	for _, row := range validation {
		h := hash(row)
		all[h] = true
		if isPublic[h] {
			shared[h] = true
		}
	}
	if len(all)-len(shared) >= len(all)/2 {
		clear(shared)
	}
	unshared := func(rows []schemas.Row) (indices []int) {
		for i, row := range rows {
			if !shared[hash(row)] {
				indices = append(indices, i)
			}
		}
		return indices
	}
	return unshared(public), unshared(validation)
}

// holdOut splits the rows for which a teacher's predictions were recorded. It holds out up to a
// fifth of the rows, chosen at random, for the quality gates. The remaining rows train the student.
// If enough rows have labels, only labelled rows are held out, and the result `labelled` is true.
func holdOut(s *schemas.Schema, rows []schemas.Row) (_ Split, labelled bool, _ error) {
	const (
		minRows     = 20
		minLabelled = 100
		maxHeldOut  = 5000
		maxOutputs  = 1 << 26 // limit on the teacher's outputs, summed over all held-out rows (256 MiB)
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
