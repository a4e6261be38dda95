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

// A student must not be measured on its training rows: it has seen the teacher's predictions for
// them.

// Split divides row indices between the training of a student and the gates.
type Split struct {
	Train, Gate []int
	Note        string // explains the split to the user; may be empty
}

// SplitValidation splits n validation rows in half for a student that has no public rows. If
// synthetic rows will do, the student gets none unless requested is true.
func SplitValidation(s *schemas.Schema, n int, requested bool) Split {
	const minRows = 40
	order, half, note := rand.New(rand.NewPCG(1, 1)).Perm(n), 0, ""
	gathers := slices.ContainsFunc(s.Columns, func(c schemas.Column) bool { return c.Of != "" })
	switch {
	case compress.Synthesises(s) && !requested:
	case gathers || n < minRows: // a split would cut histories apart
		note = "no validation rows can be spared for a student; give others with --public"
	default:
		half = n / 2
		note = fmt.Sprintf("the student learns from %d validation rows, and the other %d measure "+
			"the variants; more rows in --public make it better", half, n-half)
	}
	return Split{Train: slices.Sorted(slices.Values(order[:half])),
		Gate: slices.Sorted(slices.Values(order[half:])), Note: note}
}

// OverlapWarning returns a warning if most validation rows are also public rows, and otherwise "".
// A few may be equal by coincidence.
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
	return fmt.Sprintf("warning: %d of %d different validation rows are public ones too, so the "+
		"student will seem better than it is; keep the two files apart", all-len(unseen), all)
}

// holdOut draws a fifth of the rows of a recorded teacher for the gates. If enough rows have
// labels, it draws only from these.
func holdOut(s *schemas.Schema, rows []schemas.Row) (_ Split, labelled bool, _ error) {
	const (
		minRows     = 20
		minLabelled = 100
		maxHeldOut  = 5000
		maxOutputs  = 1 << 26 // of the teacher for the held-out rows: 256 MiB
	)
	if len(rows) < minRows {
		return Split{}, false, fmt.Errorf("the teacher answered %d rows, want at least %d, and "+
			"better thousands", len(rows), minRows)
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
