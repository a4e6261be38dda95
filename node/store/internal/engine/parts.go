package engine

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
)

// Part is one of the disjoint parts into which a node's examples are divided.
type Part string

// Parts: Train is trained on, Validation measures models in rounds, Held is for the owner's own
// tests.
const (
	Train      Part = "train"
	Validation Part = "validation"
	Held       Part = "held"
)

// Parts returns all parts.
func Parts() []Part { return []Part{Train, Validation, Held} }

// Shares says how many percent of an import's rows go to each part.
type Shares struct {
	Train      int `json:"train"`      // in [0, 100]; all three add up to 100
	Validation int `json:"validation"` // the same
	Held       int `json:"held"`       // the same
}

// DefaultShares are the shares of a deployed node: rows to train on, and rows to measure models
// with.
func DefaultShares() Shares { return Shares{Train: 80, Validation: 20} }

// ParseShares reads shares such as "70/20/10".
func ParseShares(text string) (s Shares, err error) {
	var rest string
	n, _ := fmt.Sscanf(text, "%d/%d/%d%s", &s.Train, &s.Validation, &s.Held, &rest)
	if n != 3 {
		return Shares{}, fmt.Errorf("shares %q, want train/validation/held such as 80/20/0", text)
	}
	return s, s.Validate()
}

// Validate returns an error if the shares are out of range.
func (s Shares) Validate() error {
	if s.Train < 0 || s.Validation < 0 || s.Held < 0 || s.Train > 100 || s.Validation > 100 ||
		s.Held > 100 ||
		s.Train+s.Validation+s.Held != 100 {
		return fmt.Errorf("shares %d/%d/%d, want three that add up to 100", s.Train, s.Validation,
			s.Held)
	}
	return nil
}

// SharesOf returns shares that give every row to one part.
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

// OnlyPart returns the part that gets every row, "" if there is none.
func OnlyPart(s Shares) Part {
	for _, p := range Parts() {
		if all, _ := SharesOf(p); all == s {
			return p
		}
	}
	return ""
}

// CheckPart refuses an unknown part.
func CheckPart(p Part) error {
	switch p {
	case Train, Validation, Held:
		return nil
	}
	return fmt.Errorf("part %q, want train, validation or held", p)
}

// PartOfRow returns the part for row n of a file, counted from 1. It depends only on the file's
// digest, n and the shares. So a file is always divided in the same way, and a row's values have no
// influence.
func PartOfRow(s Shares, digest string, n int) Part {
	text := append(make([]byte, 0, 128), "choir/split/v1|"...) // on the stack: it runs for each row
	text = append(append(text, digest...), '|')
	h := sha256.Sum256(binary.BigEndian.AppendUint64(text, uint64(n)))
	return PartOfHash(s, binary.BigEndian.Uint64(h[:]))
}

// PartOfHash returns the part for a uniform hash.
func PartOfHash(s Shares, hash uint64) Part {
	switch x := int(hash % 100); {
	case x < s.Train:
		return Train
	case x < s.Train+s.Validation:
		return Validation
	}
	return Held
}
