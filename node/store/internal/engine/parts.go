package engine

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
)

// Part names a split: one of the disjoint sets into which a node's rows are divided.
type Part string

// These are the three splits. `Train` rows are used for training, and `Validation` rows for
// evaluating models during rounds. `Held` rows are test rows for the node's owner.
const (
	Train      Part = "train"
	Validation Part = "validation"
	Held       Part = "held"
)

// Parts returns all splits.
func Parts() []Part { return []Part{Train, Validation, Held} }

// Shares holds the percentage of an import's rows that goes to each split.
type Shares struct {
	Train      int `json:"train"`      // percentage from 0 to 100; the three fields must add up to 100
	Validation int `json:"validation"` // percentage from 0 to 100
	Held       int `json:"held"`       // percentage from 0 to 100
}

// DefaultShares returns the default split percentages of a node: 80% training and 20% validation.
func DefaultShares() Shares { return Shares{Train: 80, Validation: 20} }

// ParseShares parses split percentages in the form train/validation/held, such as "70/20/10".
func ParseShares(text string) (s Shares, err error) {
	var rest string
	n, _ := fmt.Sscanf(text, "%d/%d/%d%s", &s.Train, &s.Validation, &s.Held, &rest)
	if n != 3 {
		return Shares{}, fmt.Errorf("invalid shares %q; expected percentages for "+
			"train/validation/held, such as 80/20/0", text)
	}
	return s, s.Validate()
}

// Validate returns an error unless each percentage is between 0 and 100 and they add up to 100.
func (s Shares) Validate() error {
	if s.Train < 0 || s.Validation < 0 || s.Held < 0 || s.Train > 100 || s.Validation > 100 ||
		s.Held > 100 ||
		s.Train+s.Validation+s.Held != 100 {
		return fmt.Errorf("invalid shares %d/%d/%d; expected three percentages that add up to 100",
			s.Train, s.Validation,
			s.Held)
	}
	return nil
}

// SharesOf returns the percentages that assign every row to the split p.
func SharesOf(p Part) (Shares, error) {
	switch p {
	case Train:
		return Shares{Train: 100}, nil
	case Validation:
		return Shares{Validation: 100}, nil
	case Held:
		return Shares{Held: 100}, nil
	}
	return Shares{}, CheckPart(p)
}

// OnlyPart returns the split to which s assigns all rows, or "" if s uses several splits.
func OnlyPart(s Shares) Part {
	for _, p := range Parts() {
		if all, _ := SharesOf(p); all == s {
			return p
		}
	}
	return ""
}

// CheckPart returns an error if p is not a known split.
func CheckPart(p Part) error {
	switch p {
	case Train, Validation, Held:
		return nil
	}
	return fmt.Errorf("unknown split %q; expected train, validation or held", p)
}

// PartOfRow returns the split to which row n of a file belongs. Rows are numbered from 1. The
// result depends only on n, the file's digest and the split percentages (s), so a file is always
// split in the same way.
func PartOfRow(s Shares, digest string, n int) Part {
	// This function runs for every row, so the buffer has a fixed capacity that lets it stay on the
	// stack.
	text := append(make([]byte, 0, 128), "choir/split/v1|"...)
	text = append(append(text, digest...), '|')
	h := sha256.Sum256(binary.BigEndian.AppendUint64(text, uint64(n)))
	return PartOfHash(s, binary.BigEndian.Uint64(h[:]))
}

// PartOfHash maps a uniformly distributed hash to a split, with the probabilities in s.
func PartOfHash(s Shares, hash uint64) Part {
	switch x := int(hash % 100); {
	case x < s.Train:
		return Train
	case x < s.Train+s.Validation:
		return Validation
	}
	return Held
}
