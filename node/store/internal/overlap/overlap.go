// Package overlap detects whether a file duplicates rows of earlier imports, for tables that have
// no key column. Equal rows alone do not prove this, because they are common in a table with only a
// few categorical columns.
//
// The package uses a statistical test instead. It combines the file with one import, and finds the
// rows that occur exactly twice. If the file and the import are independent samples of one
// population, the two copies fall at random positions. The test computes how often they would then
// be split between the file and the import. If they are split much more often, the file overlaps
// the import.
//
// If every row occurs many times, the test compares sequences of consecutive rows instead. Long
// sequences of varied rows do not recur by chance.
package overlap

import (
	"math"

	"choir.example/node/store/internal/sorter"
)

// Hash is a hash of a row's values. It must be uniformly distributed.
type Hash [2]uint64

// Finder compares one file with earlier imports. It sorts on disk, so it can handle more rows than
// fit in memory.
type Finder struct {
	rows, stretches *sorter.Sorter
	sides           []side // index 0 is the file; the imports follow in order
}

// side holds the state of one side of the comparison: the file or an import.
type side struct {
	rows   uint64
	window *window
}

// These constants are the positions of the fields in the sorter.Record for one row. Records are
// sorted by the row's hash. For equal hashes, rows of the new file sort before rows of earlier
// imports.
const (
	wordHash = 0
	// wordRest is the position of a record field with two halves. The upper 32 bits hold more bits
	// of the row's hash. The lower 32 bits hold an index into Finder.sides, which identifies the
	// file or import that the row came from.
	wordRest = 1
)

// New returns a Finder for the given number of imports. It may create temporary files in dir. The
// caller must close it.
func New(dir string, imports int) *Finder {
	return &Finder{sorter.New(dir), sorter.New(dir), make([]side, 1+imports)}
}

// Close releases the Finder's memory and temporary files.
func (f *Finder) Close() {
	f.rows.Close()
	f.stretches.Close()
}

// File identifies the file in calls to Add. Imports are identified by their index, starting at 0.
const File = -1

// Add adds the next row of the file or of an import. The first argument is the import's index, or
// the constant File for a row of the file.
func (f *Finder) Add(of int, h Hash) error {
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
	return f.rows.Add(sorter.Record{h[0], h[1]<<32 | number})
}

// Verdict is the result of comparing the file with one import.
type Verdict struct {
	Equal    int  // number of file rows that pair up with an equal row of the import
	Overlaps bool // true if chance cannot explain the equal rows
	// Distinct is true if no row occurs twice within the file, and no row occurs twice within the
	// import.
	Distinct bool
	// Ambiguous is true if the file overlaps only a part of the import, and at least one of its new
	// rows can be expected to equal a row of the other part. Equal rows then do not show which rows
	// are new.
	Ambiguous bool
}

// Compare compares the file with each import, and returns one Verdict per import.
func (f *Finder) Compare() ([]Verdict, error) {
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
		// This is the probability that a random pair of rows has one row from the file and one from
		// the import.
		share := 2 * n * m / ((n + m) * (n + m - 1))
		v := Verdict{Equal: int(t.equal), Distinct: t.twins+rows[0].twins == 0}
		luck, long := chance(t.across, t.within+rows[0].within, share), stretches[i+1]
		v.Overlaps = luck < 1e-6 ||
			// If there are no duplicate rows within the file or within the import, accept weaker
			// evidence of an overlap. This detects overlaps between small files too.
			v.Distinct && (luck < .01 || t.equal >= max(2, min(n, m)/2)) ||
			// The file and the import have exactly the same rows, possibly in a different order.
			t.equal == n && n == m && t.values >= 8 ||
			long.across*(1-share) > 8*(long.within+stretches[0].within)*share
		equalByChance := (t.twins + rows[0].twins) / max(n*(n-1)/2+m*(m-1)/2, 1)
		v.Ambiguous = v.Overlaps && max(n-t.equal, 1)*(m-t.equal)*equalByChance >= 1
		verdicts[i] = v
	}
	return verdicts, nil
}

// chance returns an upper bound on the probability that a file and an import have so many equal
// rows by coincidence. It uses the Chernoff bound for the binomial distribution. The arguments are:
//
//   - across: the number of pairs of equal rows with one row in the file and one in the import.
//   - within: the number of pairs of equal rows with both rows in the file, or both in the import.
//   - share: the probability that a random pair of rows has one row in the file and one in the
//     import.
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

// tally holds the counts for comparing the new file with one earlier import. It counts distinct
// hashes, either of single rows or of sequences of consecutive rows. There is one tally per import,
// and an extra tally for the new file. The extra tally uses only the fields `within` and
// `twins`.
type tally struct {
	// across is the number of hashes that occur exactly once in the file and exactly once in the
	// import.
	across float64
	// `within` is used to count the hashes that occur twice in the file and never in the import, or
	// vice versa. That count is the sum of two `within` fields: one from the file's tally and one
	// from the import's tally.
	//
	// The file's tally is shared by all imports, so it counts every hash that occurs twice in the
	// file. If such a hash also occurs in an import, that import's tally subtracts 1 to cancel it.
	within float64
	// twins is the number of pairs of equal hashes within this tally's own file or import.
	twins  float64
	values float64 // number of hashes that occur in both the file and the import
	// equal is the number of one-to-one matches between the file and the import. For example, a
	// hash that occurs 3 times in the file and 2 times in the import gives 2 matches.
	equal float64
}

// count returns a tally for the file, followed by a tally for each import.
func (f *Finder) count(records *sorter.Sorter) ([]tally, error) {
	tallies := make([]tally, len(f.sides))
	var last sorter.Record
	// n is how often the current hash has occurred in the file or import that is being read. inFile
	// is how often that hash occurs in the file.
	var n, inFile float64
	end := func() {
		side := uint32(last[wordRest])
		t := &tallies[side]
		t.twins += n * (n - 1) / 2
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
