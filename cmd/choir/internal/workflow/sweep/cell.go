package sweep

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	"choir.example/internal/usererr"
	"choir.example/simulate"
)

// Setup is an experiment with one combination of the setting values that a sweep compares. The
// sweep runs the experiment once for each of the experiment's seeds, or with seed 0 if it lists
// none.
type Setup struct {
	Experiment simulate.Experiment
	Label      string // the values that differ between setups, such as epochs=2; may be empty
}

// cell is one run of a sweep.
type cell struct {
	experiment simulate.Experiment // the experiment to run, with exactly one seed
	setup      int                 // index in Config.Setups
	digest     [sha256.Size]byte   // digest of the experiment and the fidelity
	dir        string              // name of the cell's subdirectory in the sweep directory
	inputs     map[string]string   // digests of the input files, if matchEarlierRuns computed them
}

func (c *cell) seed() uint64 { return c.experiment.Seeds[0] }

// MaxCells is the maximum number of runs (cells) in a sweep. A larger sweep is probably a mistake.
const MaxCells = 100_000

// expand returns one cell for each setup and seed.
func expand(setups []Setup, fidelity simulate.Fidelity) (cells []cell, _ error) {
	seen := map[[sha256.Size]byte]bool{}
	for i, s := range setups {
		seeds := s.Experiment.Seeds
		if len(seeds) == 0 {
			seeds = []uint64{0}
		}
		for _, seed := range seeds {
			c, err := newCell(s, seed, fidelity)
			if err != nil {
				return nil, err
			}
			if seen[c.digest] {
				return nil, usererr.Usage(fmt.Sprintf("the sweep contains %s %s with seed %d twice",
					s.Experiment.Name, s.Label, seed),
					"remove the duplicate value or seed; if two flags change the same setting, remove one of "+
						"the flags")
			}
			if len(cells) == MaxCells {
				return nil, usererr.Usage(fmt.Sprintf("the sweep has more than %d cells", MaxCells),
					"use fewer values")
			}
			seen[c.digest], c.setup = true, i
			cells = append(cells, c)
		}
	}
	return cells, nil
}

// newCell returns the cell for a setup and a seed. Its directory name consists of the experiment
// name, the label, the seed and a digest of all settings.
func newCell(s Setup, seed uint64, fidelity simulate.Fidelity) (cell, error) {
	x := s.Experiment
	x.Seeds = []uint64{seed}
	text, err := experimentText(withoutPersonal(x), fidelity)
	if err != nil {
		return cell{}, err
	}
	sum := sha256.Sum256(text)
	name := sanitizeName(strings.TrimSpace(x.Name + " " + s.Label))
	if len(name) > 80 {
		name = name[:80]
	}
	return cell{experiment: x, digest: sum,
		dir: fmt.Sprintf("%s_seed-%d_%s", name, seed, hex.EncodeToString(sum[:4]))}, nil
}

// sanitizeName replaces characters that are special in file systems and shells.
func sanitizeName(s string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '.', r == '-',
			r == '_':
			return r
		case r == '=':
			return '-'
		}
		return '_'
	}, s)
}

// Shard is one machine's share of a sweep: every Count-th cell, starting at Index. The zero Shard
// is the whole sweep.
type Shard struct{ Index, Count int }

// Contains reports whether the i-th cell belongs to the shard.
func (s Shard) Contains(i int) bool { return i%max(s.Count, 1) == s.Index }

// String formats the shard as Index/Count.
func (s Shard) String() string { return fmt.Sprintf("%d/%d", s.Index, s.Count) }

func (s Shard) filter(all []cell) (cells []cell) {
	for i, c := range all {
		if s.Contains(i) {
			cells = append(cells, c)
		}
	}
	return cells
}
