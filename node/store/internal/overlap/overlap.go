// Package overlap finds out whether a file repeats the rows of earlier imports, if rows have no
// keys. Equal rows alone prove nothing: a table of a few categories has them all the time.
//
// If a file and an import are different samples of one population, a row is as likely to have its
// twin in its own file as in the other. So among the rows that occur exactly twice, the share with
// one copy on each side is known, and a far larger share shows an overlap. Where all rows occur
// often, the order tells: long stretches of varied rows do not recur by chance.
package overlap

import (
	"math"
	"slices"

	"choir.example/node/store/internal/sorter"
)

// Hash stands for the values of a row. It must be uniform.
type Hash [2]uint64

// Finder compares one file with some imports. Its memory does not grow with the rows.
type Finder struct {
	rows, stretches *sorter.Sorter
	sides           []side // the file, then the imports
}

// side is the file or an import.
type side struct {
	rows   uint64
	window *window
}

// Words of a record. Rows with one hash are sorted by side.
const (
	wordHash = 0
	wordRest = 1 // 32 bits more of the hash, and the side
	wordRef  = 2
)

// New returns a finder for so many imports, which may use the disk of a directory. It must be
// closed.
func New(dir string, imports int) *Finder {
	return &Finder{sorter.New(dir), sorter.New(dir), make([]side, 1+imports)}
}

// Close gives memory and disk back.
func (f *Finder) Close() {
	f.rows.Close()
	f.stretches.Close()
}

// File is the number of the file for Add. Imports count from 0.
const File = -1

// Add adds the next row of the file or of an import. Pairs reports it by ref.
func (f *Finder) Add(of int, h Hash, ref uint64) error {
	s, number := &f.sides[of+1], uint64(of+1)
	s.rows++
	if s.window == nil {
		s.window = &window{}
	}
	if stretch, telling := s.window.add(h[0]); telling {
		if err := f.stretches.Add(sorter.Record{stretch, number}); err != nil {
			return err
		}
	}
	return f.rows.Add(sorter.Record{h[0], h[1]<<32 | number, ref})
}

// Verdict says how the file relates to an import.
type Verdict struct {
	Equal    int  // rows of the file that have an equal row of their own in the import
	Overlaps bool // whether chance does not explain that
	Distinct bool // whether neither side has a row twice
	Majority bool // whether the equal rows are at least half of the smaller side
}

// Judge returns a verdict for each import.
func (f *Finder) Judge() ([]Verdict, error) {
	rows, err := f.count(f.rows)
	if err != nil {
		return nil, err
	}
	stretches, err := f.count(f.stretches)
	if err != nil {
		return nil, err
	}
	verdicts, n := make([]Verdict, len(f.sides)-1), float64(f.sides[0].rows)
	for i := range verdicts {
		t, m := rows[i+1], float64(f.sides[i+1].rows)
		if t.equal == 0 {
			continue
		}
		share := 2 * n * m / ((n + m) * (n + m - 1)) // of all pairs, those with a row on each side
		v := Verdict{Equal: int(t.equal), Distinct: t.repeated+rows[0].repeated == 0,
			Majority: t.equal >= min(n, m)/2}
		luck, long := chance(t.across, t.within+rows[0].within, share), stretches[i+1]
		v.Overlaps = luck < 1e-6 ||
			v.Distinct && (luck < .01 || t.equal >= max(2, min(n, m)/2)) || // few rows
			t.equal == n && n == m && t.values >= 8 || // the same rows in another order
			long.across*(1-share) > 8*(long.within+stretches[0].within)*share
		verdicts[i] = v
	}
	return verdicts, nil
}

// chance bounds the probability that so many pairs or more lie across, if each does with this
// probability (Chernoff's bound for the binomial distribution).
func chance(across, within, share float64) float64 {
	all := across + within
	if across <= share*all {
		return 1
	}
	surprise := across * math.Log(across/all/share)
	if within > 0 {
		surprise += within * math.Log(within/all/(1-share))
	}
	return math.Exp(-surprise)
}

// tally counts values by how often the file and one import have them.
type tally struct {
	across float64 // once on each side
	// Twice on this side, and not on the other. The file's count disregards the other side, and each
	// import's count makes up for that.
	within   float64
	repeated float64 // more than once on this side
	values   float64 // on both sides
	equal    float64 // sum of the lower of both counts
}

// count returns a tally for each side.
func (f *Finder) count(records *sorter.Sorter) ([]tally, error) {
	tallies := make([]tally, len(f.sides))
	var last sorter.Record
	var n, inFile float64 // records like the last; records of its value in the file
	end := func() {
		side := uint32(last[wordRest])
		t := &tallies[side]
		if n > 1 {
			t.repeated++
		}
		if n == 2 && inFile == 0 {
			t.within++
		}
		switch {
		case side == 0:
			inFile = n
			return
		case inFile == 0:
			return
		case inFile == 1 && n == 1:
			t.across++
		case inFile == 2:
			t.within--
		}
		t.values, t.equal = t.values+1, t.equal+min(n, inFile)
	}
	err := records.Each(func(r *sorter.Record) error {
		if same := sameValue(r, &last); !same || r[wordRest] != last[wordRest] {
			end()
			if !same {
				inFile = 0
			}
			last, n = *r, 0
		}
		n++
		return nil
	})
	end()
	return tallies, err
}

func sameValue(a, b *sorter.Record) bool {
	return a[wordHash] == b[wordHash] && a[wordRest]>>32 == b[wordRest]>>32
}

// Pairs calls do for rows of the file and equal rows of the chosen imports, earlier imports first.
// Each row is in at most one pair, and of equal rows of the file those with lower references are
// paired first. It returns the number of imported rows that equal a row of the file and are left
// over. It holds the references of one value's rows in memory.
func (f *Finder) Pairs(chosen []bool, do func(file, imported uint64) error) (left int, err error) {
	var last sorter.Record
	var waiting []uint64
	next := 0
	err = f.rows.Each(func(r *sorter.Record) error {
		if !sameValue(r, &last) {
			last, waiting, next = *r, waiting[:0], 0
		}
		switch side := uint32(r[wordRest]); {
		case side == 0:
			waiting = append(waiting, r[wordRef])
		case !chosen[side-1] || len(waiting) == 0:
		case next == len(waiting):
			left++
		default:
			if next == 0 {
				slices.Sort(waiting)
			}
			next++
			return do(waiting[next-1], r[wordRef])
		}
		return nil
	})
	return left, err
}
